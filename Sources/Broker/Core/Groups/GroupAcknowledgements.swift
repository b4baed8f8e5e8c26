import Inbox

/// The memberships of one worker that have acknowledgements to send to their groups' inboxes.
///
/// Owned by the worker, which proposes one command for each membership at the end of the turn. A
/// membership is listed at most once.
struct GroupAcknowledgements {
    /// The maximum number of closed connections that wait for responses. A group may repeat the
    /// QoS 1 messages that a further connection has acknowledged.
    static let closingMax = 1 << 20

    private var memberships: [GroupMembership] = []

    /// The memberships of closed connections that wait for responses, by connection token.
    private var closing: [UInt64: [GroupMembership]] = [:]

    var isEmpty: Bool { memberships.isEmpty }

    /// Whether a closed connection has acknowledgements or takes that are not yet committed.
    func isClosing(_ token: UInt64) -> Bool { closing[token] != nil }

    /// Removes and returns the memberships of a connection that ends.
    mutating func close(_ share: ShareState) -> [GroupMembership] {
        let all = share.removeAll()
        guard closing.count < Self.closingMax else { return all }
        for membership in all where !Self.isSettled(membership) {
            closing[membership.session.token, default: []].append(membership)
        }
        return all
    }

    /// Call it after each response to the membership's acknowledgements and takes.
    mutating func forgetIfSettled(_ membership: GroupMembership) {
        let token = membership.session.token
        if closing[token]?.allSatisfy(Self.isSettled) == true { closing[token] = nil }
    }

    private static func isSettled(_ membership: GroupMembership) -> Bool {
        membership.acknowledgements.isEmpty && membership.openAcknowledgements == 0
            && membership.openTakes == 0
    }

    mutating func add(
        _ membership: GroupMembership, _ sequence: UInt64, _ kind: AcknowledgementKind
    ) {
        // An acknowledged sequence stays in `held` until the group has committed the
        // acknowledgement, because a new leader may lease it again.
        if kind != .acknowledged { membership.held.remove(sequence) }
        membership.leader.recordEnd(of: sequence, isAcknowledged: kind == .acknowledged)
        membership.acknowledgements.append(
            AcknowledgeCommand.Entry(sequence: sequence, kind: kind))
        mark(membership)
    }

    /// Lists a membership whose acknowledgements must be sent at the end of the turn.
    mutating func mark(_ membership: GroupMembership) {
        guard membership.marks.insert(.due).inserted else { return }
        memberships.append(membership)
    }

    /// Acknowledges a shared message to its group if it was leased, and releases its record.
    mutating func finish(_ flight: SharedInFlightMessage) {
        if flight.sequence != 0 { add(flight.membership, flight.sequence, .acknowledged) }
        flight.record.release()
    }

    /// Finishes a queued shared message that was dropped by the queue's policy.
    mutating func discardWaiting(_ number: UInt32, _ session: SessionHandle) {
        if let flight = session.pointee.cold?.share?.takeWaiting(number) { finish(flight) }
    }

    /// Acknowledges all leases that were transferred to the member's own inbox, so that the groups
    /// can lease as many again.
    mutating func addTransferred(_ stored: StoredState) {
        for one in stored.transferred { add(one.membership, one.sequence, .acknowledged) }
        stored.transferred.removeAll()
    }

    /// The caller must clear the mark `due` of each membership when it flushes that membership.
    mutating func take() -> [GroupMembership] {
        defer { memberships = [] }
        return memberships
    }
}
