import Base
import Inbox
import NodeAPI
import Policy

/// The backlog of a shared group, and the message that holds it up.
package struct GroupStatus: Sendable {
    /// A message that the group does not get past.
    package struct Blocker: Sendable {
        /// The raw value is the code in the HTTP API.
        package enum Kind: String, Sendable {
            case returning, unacknowledged, deadLettersFull
        }

        package let kind: Kind
        package let sequence: UInt64
        package let topic: [UInt8]
        package let deliveries: Int
        /// The client ID of the member that does not acknowledge it, if that is known.
        package let member: String?
        /// Says which message or member it is, and what has happened.
        package let sentence: String
    }

    package var messages, members, onlineMembers, inFlight, deadLetters: Int
    /// The first dead letter creates their queue, which counts as a persistent session.
    package var hasLetterQueue: Bool
    package var bytes: UInt64
    /// The number of messages that have left the queue.
    package var consumed: UInt64
    /// The messages a second that members acknowledge before they are stored.
    package var directRate: Double
    /// When the oldest message was published.
    package var oldest: WallTime?
    package var blocker: Blocker?

    /// Blocks. The status of a group is nil if its range does not respond.
    package static func read(_ names: [AdminSessionName], _ channel: NodeChannel) -> [GroupStatus?]
    {
        guard !names.isEmpty else { return [] }
        let queues = names.map { ManagedQueue($0, channel) }
        let states = channel.wait(for: queues.map { $0.send(.groupState($0.session)) }).map {
            $0?.bytes.flatMap(GroupState.decode)
        }
        let letters = letterQueues(of: names, channel)
        let oldest = previews(
            in: queues, at: states.map { $0?.messages ?? 0 > 0 ? 0 : nil }, channel)
        let blocking = previews(in: queues, at: states.map { $0?.blocker?.sequence }, channel)
        return names.indices.map { index in
            guard let state = states[index], let letters = letters[index] else { return nil }
            return GroupStatus(
                messages: Int(state.messages), members: Int(state.members),
                onlineMembers: Int(state.onlineMembers), inFlight: Int(state.leased),
                deadLetters: Int(letters.queuedMessages), hasLetterQueue: letters.incarnation != 0,
                bytes: state.bytes,
                consumed: state.consumed, directRate: Double(state.directRate) / 1_000,
                oldest: oldest[index].map { WallTime(milliseconds: $0.publishedAt) },
                blocker: blocking[index].flatMap { Blocker(state, $0, letters) })
        }
    }

    /// A group that is not declared has the empty summary.
    private static func letterQueues(of names: [AdminSessionName], _ channel: NodeChannel)
        -> [SessionSummary?]
    {
        let configuration = channel.configuration.snapshot
        let requests = names.map { name -> UInt32? in
            guard let key = StoredGroup(owning: name),
                let group = configuration.group(key.name, in: key.tenant)?.record,
                group.queue == name
            else { return nil }
            let queue = ManagedQueue(group.deadLetterQueue, channel)
            return queue.send(.show(queue.session))
        }
        return channel.wait(for: requests).map { response in
            guard let response else { return SessionSummary() }
            return response.bytes.map { SessionSummary.decode($0) ?? SessionSummary() }
        }
    }

    private static func previews(
        in queues: [ManagedQueue], at sequences: [UInt64?], _ channel: NodeChannel
    ) -> [MessagePreview?] {
        let requests = zip(queues, sequences).map { queue, sequence in
            sequence.map { queue.send(.peek(queue.session, from: $0, limit: 1)) }
        }
        return channel.wait(for: requests).map {
            $0?.bytes.flatMap(PeekResponse.decode)?.messages.first
        }
    }
}

extension GroupStatus.Blocker {
    /// A dead letter is larger than its payload by its topic, its properties and its reason.
    private static var letterOverheadBytes: Int { 1 << 10 }

    /// Returns nil for a message that is about to become a dead letter.
    fileprivate init?(_ state: GroupState, _ preview: MessagePreview, _ letters: SessionSummary) {
        guard let message = state.blocker else { return nil }
        let letterBytes =
            Int(preview.payloadBytes) + preview.topic.count + preview.properties.count
            + Self.letterOverheadBytes
        let place = "\(message.sequence) on '\(String(decoding: preview.topic, as: UTF8.self))'"
        let subject = "Message \(place)"
        let clientID = String(decoding: state.hungMember, as: UTF8.self)
        member = clientID.isEmpty ? nil : clientID
        if message.trouble == .unacknowledged {
            let holder = clientID.isEmpty ? "A member" : "The member '\(clientID)'"
            kind = .unacknowledged
            sentence =
                "\(holder) has not acknowledged its oldest message (\(place)) for at least "
                + "\(message.seconds) s. Disconnect it, or give the group an `ackTimeout`."
        } else if state.failed.isEmpty {
            kind = .returning
            sentence = "\(subject) \(message.history)."
        } else {
            guard Int(letters.queuedBytes) + letterBytes > ManagementLimits.deadLetterBytes else {
                return nil
            }
            kind = .deadLettersFull
            sentence = "\(subject) \(message.history), and the dead letters are full."
        }
        sequence = message.sequence
        topic = preview.topic
        deliveries = message.deliveries
    }
}

extension GroupState.Message {
    /// What has happened to the message, as the predicate of a sentence.
    package var history: String {
        switch trouble {
        case .returned: "was delivered \(deliveries) times, and no member has acknowledged it"
        case .rejected: "was rejected by a member with a failure code"
        case .unacknowledged: "has waited at least \(seconds) s for its member's acknowledgement"
        }
    }
}
