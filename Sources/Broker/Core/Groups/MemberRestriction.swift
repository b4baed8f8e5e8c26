import Inbox
import Policy

/// What a member of a shared group has been denied, and what the group's inbox must still be told.
///
/// Part of a `GroupMembership`. Credit messages carry the report and can be lost. Each therefore
/// has the whole state, and the credit timer repeats the refusals once. Both lists are bounded by
/// `GroupCreditMessage.creditMax`.
struct MemberRestriction {
    /// The member's filter as the rules see it. The credit timer clears this cache, because the
    /// group may have been declared since.
    var parsedFilter: ParsedTopic?
    private(set) var level = GroupMemberAccess.Level.full
    private var revision: UInt32 = 0
    /// The permissions that `level` was determined with. A change of rules replaces the object.
    private var rules: AccessState?
    private var unreported: [UInt64] = []
    private var reported: [UInt64] = []
    /// Whether a credit message must be sent at the end of the turn.
    private(set) var hasNews = false

    /// Whether the member was denied a message under other rules than `current`.
    func isOutdated(_ current: AccessState?) -> Bool { level != .full && rules !== current }

    mutating func setLevel(_ new: GroupMemberAccess.Level, under current: AccessState?) {
        if level != .full {
            revision &+= 1
            reported = []
        }
        (level, rules, hasNews) = (new, new == .full ? nil : current, true)
    }

    /// Gives a leased message back to the group, which then leases it to another member.
    mutating func refuse(_ sequence: UInt64) {
        if unreported.count < GroupCreditMessage.creditMax { unreported.append(sequence) }
        hasNews = true
    }

    /// Call it when a subscription begins. The group may lease the refused messages to the member
    /// again, and a repeated refusal would cancel those leases.
    mutating func forgetReported() { reported = [] }

    /// The report for a credit message, or nil if there is nothing to report. A member without a
    /// subscription is revoked.
    mutating func takeReport(isSubscribed: Bool, repeatsRefusals: Bool) -> GroupMemberAccess? {
        let level = isSubscribed ? self.level : .revoked
        guard level != .full || revision != 0 || hasNews else { return nil }
        let refused = repeatsRefusals ? reported + unreported : unreported
        let repeatable = repeatsRefusals ? unreported : reported + unreported
        reported = Array(repeatable.suffix(GroupCreditMessage.creditMax))
        (unreported, hasNews) = ([], false)
        return GroupMemberAccess(
            level: level, revision: revision,
            refused: Array(refused.suffix(GroupCreditMessage.creditMax)))
    }
}
