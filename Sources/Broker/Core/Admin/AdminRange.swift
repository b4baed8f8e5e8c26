import Base

/// A range, as known to the node that handled the request.
package struct AdminRange: Equatable, Sendable {
    /// The name used in the log and in readiness reports, such as `inbox range 3`.
    package var name: String
    package var leader: NodeID?
    package var voters: [NodeID]
    package var learners: [NodeID]
    /// How many of the voters are reachable.
    package var liveVoters: Int

    package var hasMajority: Bool { 2 * liveVoters > voters.count }

    package var toleratedFailures: Int {
        Self.toleratedFailures(alive: liveVoters, of: voters.count)
    }

    /// How many more voters can fail without losing the quorum. Also 0 if the quorum is already
    /// lost.
    package static func toleratedFailures(alive: Int, of voters: Int) -> Int {
        max(alive - (voters / 2 + 1), 0)
    }
}

extension AdminRange {
    func encode(into writer: inout ByteWriter) {
        writer.append(text: name)
        writer.append(optional: leader) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: voters) { $0.append(bigEndian: $1.rawValue) }
        writer.append(list: learners) { $0.append(bigEndian: $1.rawValue) }
        writer.append(UInt8(clamping: liveVoters))
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        name = try reader.text(bytes)
        leader = try reader.flag(bytes) ? NodeID(try reader.readUInt64(bytes)) : nil
        voters = try Self.nodes(bytes, &reader)
        learners = try Self.nodes(bytes, &reader)
        liveVoters = Int(try reader.readUInt8(bytes))
    }

    static func list(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [AdminRange]
    {
        try reader.list(bytes) { reader throws(ByteShortage) in try AdminRange(bytes, &reader) }
    }

    private static func nodes(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage)
        -> [NodeID]
    {
        try reader.list(bytes) { reader throws(ByteShortage) in NodeID(try reader.readUInt64(bytes))
        }
    }
}
