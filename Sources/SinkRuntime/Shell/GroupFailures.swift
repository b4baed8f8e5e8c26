import Base
import Inbox
import NodeAPI
import NodeServices
import Policy
import Queues
import Sinks

/// Moves messages between the queue of a declared group and its dead letters.
///
/// A message leaves one queue only after the other has it, so a failure can repeat it but never
/// lose it. It blocks the thread that uses its channel.
package struct GroupFailures {
    /// How long a skip waits for the leader to page its message in, and the pause between attempts.
    private static let pagingTime = Duration.seconds(3)
    private static let pagingPause = Duration.milliseconds(50)

    private let group: StoredGroup
    private let queue: ManagedQueue

    init(_ group: StoredGroup, _ channel: NodeChannel) {
        self.group = group
        queue = ManagedQueue(group.queue, channel)
    }

    /// Makes a dead letter of the message with this sequence number, or of the one that holds the
    /// group up.
    package static func skip(_ sequence: UInt64?, of group: StoredGroup, on gateway: AdminGateway)
        async throws(QueueError)
    {
        try await NodeChannel.run(on: gateway) { try GroupFailures(group, $0).skip(sequence) }
    }

    private func skip(_ wanted: UInt64?) throws(QueueError) {
        let deadline = queue.channel.now + ManagementLimits.operationTime
        guard let state = GroupState.decode(try queue.query(.groupState(queue.session))) else {
            throw QueueError(.refused(.busy))
        }
        guard let sequence = wanted ?? state.blocker?.sequence else {
            throw QueueError(
                .conflict,
                "\(group.subject) is not stuck at a message: it has \(state.messages) queued, and "
                    + "\(state.onlineMembers) members online")
        }
        let gone = QueueError(
            .conflict,
            "message \(sequence) of \(group.subject) is not waiting for its delivery; it may have "
                + "been acknowledged meanwhile. Nothing was skipped")
        guard let message = try queue.message(sequence) else { throw gone }
        let cause = state.blocker.flatMap { $0.sequence == sequence ? "it " + $0.history : nil }
        let letters = DeadLetterQueue(of: .group(group), queue.channel, deadline: deadline)
        let letter = try letters.addSkipped(message, cause: cause)
        if try removeWhenPagedIn(sequence, from: state) { return }
        try letters.remove(letter.id, replays: false)
        guard try queue.message(sequence) != nil else { throw gone }
        throw QueueError(
            .conflict,
            "message \(sequence) of \(group.subject) is too far back in the queue; try again when "
                + "fewer messages are ahead of it. Nothing was skipped")
    }

    /// Only an entry in memory can be removed. An attempt that fails makes the leader load it.
    private func removeWhenPagedIn(_ sequence: UInt64, from state: GroupState) throws(QueueError)
        -> Bool
    {
        let channel = queue.channel
        let deadline = channel.now + Self.pagingTime
        while try remove([sequence], from: state) != [.ok] {
            guard channel.now < deadline, try queue.message(sequence) != nil else { return false }
            channel.wakeup.wait(after: channel.wakeup.count, until: channel.now + Self.pagingPause)
        }
        return true
    }

    /// Makes dead letters of some of the messages that have failed, and returns those. Returns none
    /// if the letters are full.
    func storeLetters(for state: GroupState) throws(QueueError) -> [DeadLetter] {
        let letters = ManagedQueue(group.deadLetterQueue, queue.channel)
        let usedBytes = Int(try letters.summary().queuedBytes)
        let room = ManagementLimits.deadLetterBytes - usedBytes
        var found: [(sequence: UInt64, letter: SinkMessage)] = []
        var bytes = 0
        for failed in state.failed where bytes < ManagementLimits.writeBytes {
            guard let message = try queue.message(failed.sequence) else { continue }
            bytes += message.byteCount
            let letter = message.asDeadLetter(reason: "the message " + failed.history)
            // A letter that is refused would still be written to the Raft log, in every pass.
            guard letter.record(of: queue.name.tenant).count <= room else { continue }
            found.append((failed.sequence, letter))
        }
        guard !found.isEmpty else { return [] }
        let limits = QueueLimits(bytes: ManagementLimits.deadLetterBytes, .refuse)
        let isStored = try letters.append(found.map(\.letter), creatingWith: limits)
        let stored = zip(found, isStored).filter(\.1).map(\.0)
        if !stored.isEmpty { _ = try remove(stored.map(\.sequence), from: state) }
        return stored.map { DeadLetter($0.letter) }
    }

    /// Queues the messages of letters for the group again, and returns the failure of each.
    func resend(_ letters: [DeadLetter]) throws(QueueError) -> [ConnectorFailure?] {
        let full = ConnectorFailure(
            .temporary, "\(group.subject) is full; replay the rest when it has room")
        return try queue.returnToGroup(letters.map(\.message)).map { $0 ? nil : full }
    }

    private func remove(_ sequences: [UInt64], from state: GroupState) throws(QueueError)
        -> [InboxStatus]
    {
        let command = GroupRemoveCommand(
            queue.session, incarnation: state.incarnation, sequences: sequences)
        return BatchResult.decode(try queue.propose(.groupRemove(command)))?.statuses ?? []
    }
}
