import Base
import Cluster

/// One end of a TCP connection between two loops of a rig. A fault only holds its bytes up. They
/// are lost if a `LinkMachine` gives the connection up, or a process ends.
final class RigSocket {
    enum State: Equatable {
        case dialing(NodeID, deadline: Instant)
        /// The kernel has accepted it, but the loop has not yet.
        case accepted
        case open
        /// The machine has closed it, and has not been told that it is gone.
        case closed
    }

    let key: LinkKey
    private(set) weak var owner: RigLinks?
    private(set) weak var peer: RigSocket?
    /// The loop at the other end, or -1 while it dials.
    private(set) var peerLoop = -1
    var state: State
    var slot: Int32 = -1
    /// Whether the owner will look at it in its next turn.
    var isListed = false
    /// The end of the stream follows the bytes in flight.
    var isPeerClosed = false

    private var bytes: [UInt8] = []
    /// How many of `bytes` have arrived. The segments in flight follow them.
    private var arrivedCount = 0
    private var inFlight: [(count: Int, due: Instant)] = []

    init(_ key: LinkKey, of owner: RigLinks, _ state: State) {
        self.key = key
        self.owner = owner
        self.state = state
    }

    func join(_ other: RigSocket) {
        (peer, peerLoop) = (other, other.owner?.loop ?? -1)
        (other.peer, other.peerLoop) = (self, owner?.loop ?? -1)
    }

    /// When its next bytes arrive, or the end of the stream.
    var due: Instant { inFlight.first?.due ?? (isPeerClosed ? .zero : .distantFuture) }

    var lastDue: Instant { inFlight.last?.due ?? .zero }

    var hasEnded: Bool { isPeerClosed && inFlight.isEmpty }

    func append(_ segment: UnsafeRawBufferPointer, due: Instant) {
        bytes += segment
        inFlight.append((segment.count, due))
        owner?.list(self)
    }

    /// Presents the bytes that have arrived and are not consumed. Returns whether some remain.
    func read(at now: Instant, _ consume: (UnsafeRawBufferPointer) -> Int) -> Bool {
        let segments = inFlight.firstIndex { $0.due > now } ?? inFlight.count
        for segment in inFlight[..<segments] { arrivedCount += segment.count }
        inFlight.removeFirst(segments)
        guard arrivedCount > 0 else { return false }
        let consumed = bytes.withUnsafeBytes {
            consume(UnsafeRawBufferPointer(rebasing: $0[..<arrivedCount]))
        }
        bytes.removeFirst(consumed)
        arrivedCount -= consumed
        return arrivedCount > 0
    }
}
