import Base
import KV

/// The response to a `BackupRequest`.
package enum BackupResponse: Equatable, Sendable {
    /// An open export, and the range as it was at the exported log index.
    package struct Export: Equatable, Sendable {
        /// The node that has the export, and its number there. Any worker of that node serves it.
        package let node: NodeID
        package let number: UInt64
        package let cluster: String
        /// The cluster version whose formats the rows have.
        package let clusterVersion: ClusterVersion
        /// The first key of the next range, or nil for the last range of a store.
        package let end: [UInt8]?
        package let time: WallTime
        package let term: UInt64

        package init(
            node: NodeID, number: UInt64, cluster: String, clusterVersion: ClusterVersion,
            end: [UInt8]? = nil, time: WallTime, term: UInt64
        ) {
            self.node = node
            self.number = number
            self.cluster = cluster
            self.clusterVersion = clusterVersion
            self.end = end
            self.time = time
            self.term = term
        }
    }

    /// Why a request was not carried out. The raw values are part of the wire format.
    package enum Refusal: UInt8, Sendable {
        /// The node has `storage: memory`.
        case noStore = 1
        case notBoundary
        /// The export is not open, or not at the offset.
        case noExport
        case busy
    }

    case notLeader(WorkerAddress?)
    /// Repeat the request at the given worker, with the barrier.
    case waiting(WorkerAddress, ReadBarrier)
    case opened(Export)
    case part(StateExports.Part)
    case closed
    case refused(Refusal)
    /// The state store could not be read.
    case failed(String)

    private enum Kind: UInt8 { case notLeader = 1, waiting, opened, part, closed, refused, failed }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .notLeader(let leader):
            writer.append(Kind.notLeader.rawValue)
            writer.append(optional: leader) { $0.append(address: $1) }
        case .waiting(let address, let barrier):
            writer.append(Kind.waiting.rawValue)
            writer.append(address: address)
            barrier.encode(into: &writer)
        case .opened(let export):
            writer.append(Kind.opened.rawValue)
            export.encode(into: &writer)
        case .part(let part):
            writer.append(Kind.part.rawValue)
            writer.append(bytes32: part.bytes)
            writer.append(flag: part.isLast)
        case .closed: writer.append(Kind.closed.rawValue)
        case .refused(let refusal): writer.append([Kind.refused.rawValue, refusal.rawValue])
        case .failed(let problem):
            writer.append(Kind.failed.rawValue)
            writer.append(text: problem)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind: Kind = try reader.code(bytes)
        switch kind {
        case .notLeader:
            self = .notLeader(try reader.flag(bytes) ? try reader.readWorkerAddress(bytes) : nil)
        case .waiting:
            self = .waiting(try reader.readWorkerAddress(bytes), try ReadBarrier(bytes, &reader))
        case .opened: self = .opened(try Export(bytes, &reader))
        case .part:
            self = .part(.init(bytes: try reader.bytes32(bytes), isLast: try reader.flag(bytes)))
        case .closed: self = .closed
        case .refused:
            let refusal: Refusal = try reader.code(bytes)
            self = .refused(refusal)
        case .failed: self = .failed(try reader.text(bytes))
        }
    }
}

extension BackupResponse.Export {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: number)
        writer.append(text: cluster)
        writer.append(clusterVersion.rawValue)
        writer.append(optional: end) { $0.append(bytes32: $1) }
        writer.append(bigEndian: time.milliseconds)
        writer.append(bigEndian: term)
    }

    fileprivate init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        node = NodeID(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
        cluster = try reader.text(bytes)
        clusterVersion = ClusterVersion(rawValue: try reader.readUInt8(bytes))
        end = try reader.flag(bytes) ? try reader.bytes32(bytes) : nil
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
        term = try reader.readUInt64(bytes)
    }
}
