/// Records the connections of a declared group's members, and derives from them when the group may
/// have ended and which messages may be dead letters. Times are simulated milliseconds.
struct MemberJournal {
    /// A connection, from its SUBACK until a time at which it certainly was still a member.
    typealias Membership = ClosedRange<Int>

    struct EndedConnection {
        let time: Int
        let membership: Membership?
        /// A group does not end with the members that it disconnects itself.
        let isTimedOut: Bool
        /// The payloads that it had not acknowledged, and those that other members held then.
        let held: [String]
        let heldByOthers: [String]
    }

    /// The manual promises this many failures of a dead letter without other messages beside it.
    private static let loneFailuresMin = 2

    var ended: [EndedConnection] = []

    /// The times at which the group may have had no member, after it had lost one. `openSince` has
    /// the SUBACKs of the connections that are still open.
    func gaps(openSince: [Int]) -> [Range<Int>] {
        let lostAt = ended.filter { !$0.isTimedOut }.compactMap(\.membership?.upperBound).min()
        let all = ended.compactMap(\.membership) + openSince.map { $0 ... .max }
        var gaps: [Range<Int>] = []
        var covered: Int?
        for next in all.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            if let covered, covered < next.lowerBound { gaps.append(covered..<next.lowerBound) }
            covered = max(covered ?? 0, next.upperBound)
        }
        return gaps.filter { $0.upperBound > lostAt ?? .max }
    }

    /// Why a message that was queued during `span` must not be a dead letter, or nil if it may.
    ///
    /// A connection may end before its client has read a message. Without a fault of nodes, that
    /// happens only to one that no other member holds, and not at every delivery.
    func objection(
        toLetter payload: String, during span: ClosedRange<Int>, deliveriesMax: Int,
        isDisturbed: Bool
    ) -> String? {
        let failures = ended.filter {
            span.contains($0.time)
                && (isDisturbed || $0.held.contains(payload) || !$0.heldByOthers.contains(payload))
        }
        guard deliveriesMax > 0, failures.count >= deliveriesMax else {
            return "after \(failures.count) failures"
        }
        let lone = failures.filter { $0.held.allSatisfy { $0 == payload } }
        guard lone.count >= Self.loneFailuresMin,
            isDisturbed || lone.contains(where: { !$0.held.isEmpty })
        else { return "although it has not failed twice alone" }
        return nil
    }
}
