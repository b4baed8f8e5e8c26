import Base
import Raft

/// A consensus machine's way to the node's `SnapshotStage`. Calls return at once; `completeRead`
/// and `completeTake` answer later. Two conformers: the store's thread, and the simulator's.
package protocol SnapshotPort: AnyObject {
    /// Reads the piece at an offset; `completeRead` follows.
    func read(_ range: RangeID, number: UInt64, at offset: UInt64)
    func close(_ number: UInt64)
    /// Writes a piece; `completeTake` follows.
    func take(_ part: SnapshotPart, of range: RangeID, number: UInt64)
    func drop(_ range: RangeID)
}

/// Where a node is with a snapshot that it sends or takes: for figures and tests.
package enum SnapshotMoment: String, CaseIterable, Sendable {
    case waitingForCheckpoint, reading, sent, delivered
    case asking, writing, waitingToInstall, installing, loading
}

/// A snapshot on its way from this node to a replica that the log does not reach.
struct SnapshotSending {
    enum Step {
        /// For the state store to contain what is needed.
        case waits
        case reads
        /// For news of the piece at `offset`.
        case sent
        /// The other side has all of it and puts it in its place.
        case delivered
    }

    let range: RangeID
    let replica: ReplicaID
    let node: NodeID
    let number: UInt64
    /// An entry that must be contained: by then the replica was a member.
    let needed: UInt64
    var step = Step.waits
    var offset: UInt64 = 0
    /// The piece at `offset` is wanted, as soon as the rate allows it.
    var isHeldBack = false
    /// What the snapshot contains, once that is known: from there on the log is needed.
    var index: UInt64?
    /// Ticks for which the other side was waited for since it was last heard.
    var silentTicks = 0

    /// Whether the other side is to do something, not this node's disk.
    var isWithOther: Bool { step == .sent || step == .delivered }
}

/// A snapshot on its way to this node.
struct SnapshotReceiving {
    enum Step {
        /// The piece at `offset` has been asked for.
        case asks
        case writes
        /// The range's home puts it in its place.
        case installs
    }

    let range: RangeID
    let replica: ReplicaID
    let sender: WorkerAddress
    let number: UInt64
    /// The last entry that it contains.
    let position: LogPosition
    var step = Step.writes
    var offset: UInt64 = 0
    var silentTicks = 0
}

/// Snapshots between this node and others.
///
/// ```
///  leader's node                                              follower's node
///  log does not reach -> checkpoint -> read -- part 0 ------> write
///                                      read <- wanted n ----- write      one piece at a time
///                                           -- part n ------> write
///                                           <- complete ----- home: install, load, open
///  log goes on behind it <------------------- installed -----
/// ```
/// Either side repeats what it said last; what nobody answers is given up and begun anew.
struct SnapshotTraffic {
    var sending: [SnapshotSending] = []
    var receiving: [SnapshotReceiving] = []
    /// Bytes that may still be sent in this tick; below zero after a large piece.
    var budget = 0

    func sends(to replica: ReplicaID, of range: RangeID) -> Bool {
        sending.contains { $0.replica == replica && $0.range == range }
    }

    var moments: [SnapshotMoment] {
        sending.map { sending in
            switch sending.step {
            case .waits: .waitingForCheckpoint
            case .reads: .reading
            case .sent: .sent
            case .delivered: .delivered
            }
        }
            + receiving.map { receiving in
                switch receiving.step {
                case .asks: .asking
                case .writes: .writing
                case .installs: .waitingToInstall
                }
            }
    }

    func sendingIndex(_ number: UInt64) -> Int? { sending.firstIndex { $0.number == number } }

    func receivingIndex(_ range: RangeID) -> Int? { receiving.firstIndex { $0.range == range } }
}
