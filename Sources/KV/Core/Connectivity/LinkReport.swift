import Base

/// What a node tells the others about its links and replicas. From `ClusterVersion.isolation` on,
/// reports follow the fields of a node heartbeat.
///
/// ```
///   node u64 | epoch u64 | number u64 | flags u8 | count u16, heard node u64 each
///   flags: 1 lags, 2 is stopping
/// ```
package struct LinkReport: Equatable, Sendable {
    package var node: NodeID
    package var epoch = LivenessEpoch(0)
    /// Rises with each change within an epoch.
    package var number: UInt64 = 0
    /// Whether one of the node's voters lacks committed entries: see `CatchUpWatch`.
    package var isLagging = false
    package var isStopping = false
    /// The peers whose frames reach the node directly, sorted by ID.
    package var heard: [NodeID]

    package init(node: NodeID, heard: [NodeID]) {
        self.node = node
        self.heard = heard
    }

    func isNewer(than other: LinkReport) -> Bool { (epoch, number) > (other.epoch, other.number) }

    package func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: number)
        writer.append((isLagging ? 1 : 0) | (isStopping ? 2 : 0))
        writer.append(nodeList: heard)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        node = NodeID(try reader.readUInt64(bytes))
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
        let flags = try reader.readUInt8(bytes)
        isLagging = flags & 1 != 0
        isStopping = flags & 2 != 0
        heard = try reader.readNodeList(bytes)
    }
}

extension ByteWriter {
    mutating func append(nodeList nodes: [NodeID]) {
        append(bigEndian: UInt16(nodes.count))
        for node in nodes { append(bigEndian: node.rawValue) }
    }
}

extension ByteReader {
    mutating func readNodeList(_ bytes: RawSpan) throws(ByteShortage) -> [NodeID] {
        let count = Int(try readUInt16(bytes))
        guard count <= RangeLimits.replicasMax else { throw ByteShortage() }
        var nodes: [NodeID] = []
        nodes.reserveCapacity(count)
        for _ in 0..<count { nodes.append(NodeID(try readUInt64(bytes))) }
        return nodes
    }
}
