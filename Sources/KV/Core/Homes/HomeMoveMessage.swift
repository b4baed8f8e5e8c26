import Base

/// One step in moving a replica to another worker of its node (`homeMove`). `RangeHost+HomeMoves`
/// shows the sequence.
///
/// ```
///  step u8 | store u8 | range number u64 | target worker u16 | is small u8 | handover to the end
/// ```
/// It never leaves the node and has no version.
package struct HomeMoveMessage: Equatable, Sendable, WireRecord {
    /// What the message says, and between which loops.
    package enum Step: UInt8, Sendable, WireValue {
        /// Old home to the cluster loop: move this replica.
        case request = 1
        /// Cluster loop to the old home: the replica stays.
        case refused = 2
        /// Cluster loop to the new home: the range's entries go to you from now on.
        case expect = 3
        /// Cluster loop to the old home: no entry follows, so store the replica and close it.
        case release = 4
        /// Old home to every worker: no message from the old replica follows.
        case closed = 5
        /// Every worker to the old home: the old replica's messages have been processed.
        case closeConfirmed = 6
        /// Old home to the cluster loop, and from there to the new home: load the replica.
        case handover = 7
        /// New home to the cluster loop: the replica is running.
        case opened = 8
    }

    package var step: Step
    package var range: RangeID
    package var target: WorkerIndex
    /// In a request: whether the replica is within the `small` limits of `HomeLimits`.
    package var isSmall = false
    /// The encoded `ReplicaHandover` in the step `handover`. Otherwise empty.
    package var handover: [UInt8] = []

    package init(_ step: Step, range: RangeID, target: WorkerIndex) {
        self.step = step
        self.range = range
        self.target = target
    }

    /// Another step of the same move.
    func next(_ step: Step) -> HomeMoveMessage {
        HomeMoveMessage(step, range: range, target: target)
    }

    func send(to receiver: WorkerAddress, _ sendBuffer: SendBuffer) {
        sendBuffer.send(.homeMove, to: receiver, encode)
    }

    package static var blank: Self { Self(.request, range: .blank, target: WorkerIndex(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&step)
        wire.field(&range)
        wire.field(&target)
        wire.lenientFlag(&isSmall)
        wire.rest(&handover)
    }
}
