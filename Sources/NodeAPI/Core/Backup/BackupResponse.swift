import Base
import KV

/// The response to a `BackupRequest`.
package enum BackupResponse: Equatable, Sendable, WireMessage {
    /// An open export, and the range as it was at the exported log index.
    package struct Export: Equatable, Sendable, WireRecord {
        /// The node that has the export, and its number there. Any worker of that node serves it.
        package private(set) var node: NodeID
        package private(set) var number: UInt64
        package private(set) var cluster: String
        /// The cluster version whose formats the rows have.
        package private(set) var clusterVersion: ClusterVersion
        /// The first key of the next range, or nil for the last range of a store.
        package private(set) var end: [UInt8]?
        package private(set) var time: WallTime
        package private(set) var term: UInt64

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

        package static var blank: Self {
            Self(
                node: NodeID(0), number: 0, cluster: "", clusterVersion: .legacy, time: .zero,
                term: 0)
        }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&node)
            wire.field(&number)
            wire.field(&cluster)
            wire.field(&clusterVersion)
            wire.bytes32(&end)
            wire.field(&time)
            wire.field(&term)
        }
    }

    /// Why a request was not carried out. The raw values are part of the wire format.
    package enum Refusal: UInt8, Sendable, WireValue {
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

    private enum Kind: UInt8, WireValue {
        case notLeader = 1, waiting, opened, part, closed, refused, failed
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .notLeader(let leader): wire.put(Kind.notLeader, leader)
        case .waiting(let address, let barrier): wire.put(Kind.waiting, address, barrier)
        case .opened(let export): wire.put(Kind.opened, export)
        case .part(let part): wire.put(Kind.part, Bytes32(part.bytes), part.isLast)
        case .closed: wire.put(Kind.closed)
        case .refused(let refusal): wire.put(Kind.refused, refusal)
        case .failed(let problem): wire.put(Kind.failed, problem)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .notLeader: .notLeader(wire.read())
        case .waiting: .waiting(wire.read(), wire.read())
        case .opened: .opened(wire.read())
        case .part: .part(StateExports.Part(bytes: wire.bytes32(), isLast: wire.read()))
        case .closed: .closed
        case .refused: .refused(wire.read())
        case .failed: .failed(wire.read())
        }
    }
}
