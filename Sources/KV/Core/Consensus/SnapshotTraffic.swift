import Base
import Raft

/// The interface from a consensus machine to the node's `SnapshotStage`. Calls return immediately,
/// and results arrive later through `completeRead` and `completeTake`. The store's snapshot thread
/// and the simulator implement it.
package protocol SnapshotPort: AnyObject {
    /// Reads the part at an offset; `completeRead` follows.
    func read(_ range: RangeID, number: UInt64, at offset: UInt64)
    func close(_ number: UInt64)
    /// Writes a part; `completeTake` follows. For `mayGrow`, see `SnapshotStage.take`.
    func take(_ part: SnapshotPart, of range: RangeID, number: UInt64, mayGrow: Bool)
    func drop(_ range: RangeID)
}

/// The phase of a snapshot that a node is sending or receiving. Used for metrics and tests.
package enum SnapshotMoment: String, CaseIterable, Sendable {
    case waitingForCheckpoint, reading, sent, delivered
    case asking, writing, waitingToInstall, installing, loading
}

/// A snapshot being sent to a replica that is behind the start of the log.
struct SnapshotSending {
    enum Step {
        /// Waiting for a checkpoint that contains the `needed` entry.
        case waits
        case reads
        /// Waiting for the receiver's reply to the part at `offset`.
        case sent
        /// The receiver has all parts and is installing the snapshot.
        case delivered
    }

    let range: RangeID
    let replica: ReplicaID
    let node: NodeID
    let number: UInt64
    /// The index that the snapshot must contain. The receiving replica was a member at that index.
    let needed: UInt64
    var step = Step.waits
    var offset: UInt64 = 0
    /// Whether the part at `offset` has been requested but is delayed by the rate limit.
    var isHeldBack = false
    /// The last index in the snapshot, once known. The log must be kept from there on.
    var index: UInt64?
    /// The ticks spent waiting for the receiver since its last message.
    var silentTicks = 0

    /// Whether the transfer is waiting for the receiver rather than for the local disk.
    var isWaitingForReceiver: Bool { step == .sent || step == .delivered }
}

/// A snapshot that this node is receiving.
struct SnapshotReceiving {
    enum Step {
        /// The part at `offset` has been requested.
        case asks
        case writes
        /// The range's home worker is installing the snapshot.
        case installs
    }

    let range: RangeID
    let replica: ReplicaID
    let sender: WorkerAddress
    let number: UInt64
    /// The last entry that the snapshot contains.
    let position: LogPosition
    /// The worker that installs the snapshot. Set when the step becomes `installs`.
    var home: WorkerAddress?
    var step = Step.writes
    var offset: UInt64 = 0
    var silentTicks = 0
}

/// The snapshot transfers between this node and others.
///
/// ```
///   leader's node                                              follower's node
///   follower is behind -> checkpoint -> read -- part 0 ------> write
///                                       read <- wanted n ----- write      one part at a time
///                                            -- part n ------> write
///                                            <- complete ----- home: install, load, open
///   replication resumes <--------------------- installed -----
/// ```
/// Each side resends its last message. A transfer without a response is abandoned and restarted.
struct SnapshotTraffic {
    var sending: [SnapshotSending] = []
    var receiving: [SnapshotReceiving] = []
    /// The bytes that may still be sent in this tick. Negative after a large part.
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
