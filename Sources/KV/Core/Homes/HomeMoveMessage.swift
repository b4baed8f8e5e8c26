import Base

/// One step in moving a replica to another worker of its node (`homeMove`). `RangeHost+HomeMoves`
/// shows the sequence.
///
/// ```
///  step u8 | store u8 | range number u64 | target worker u16 | is small u8 | handover to the end
/// ```
/// It never leaves the node and has no version.
package struct HomeMoveMessage: Equatable, Sendable {
    /// What the message says, and between which loops.
    package enum Step: UInt8, Sendable {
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

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard let step = Step(rawValue: try reader.readUInt8(bytes)) else { throw ByteShortage() }
        self.step = step
        range = try reader.readRangeID(bytes)
        target = WorkerIndex(try reader.readUInt16(bytes))
        isSmall = try reader.readUInt8(bytes) != 0
        handover = bytes.array(try reader.take(reader.remaining))
    }

    /// Another step of the same move.
    func next(_ step: Step) -> HomeMoveMessage {
        HomeMoveMessage(step, range: range, target: target)
    }

    func send(to receiver: WorkerAddress, _ sendBuffer: SendBuffer) {
        sendBuffer.send(.homeMove, to: receiver) { writer in
            writer.append(step.rawValue)
            writer.append(rangeID: range)
            writer.append(bigEndian: target.rawValue)
            writer.append(isSmall ? 1 : 0)
            writer.append(handover)
        }
    }
}
