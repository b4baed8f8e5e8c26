/// How a new definition of a sink differs in which messages it sends, and for a bridge, to which
/// remote topics. The fields of the destination are no part of that: they apply to the backlog, so
/// that an operator can repair them.
package struct SelectionChange: Equatable, Sendable {
    /// The field by which the new definition could drop or misdirect a queued message.
    package private(set) var harmfulField: String?
    /// Whether the old definition belongs in `EarlierSelections`. A bridge also remembers a filter
    /// that it has merely lost, so that no still earlier mapping claims its messages.
    package private(set) var needsEntry = false

    /// Conditions are not compared: a changed one counts as narrower, unless it is removed.
    package init(from old: SinkDefinition, to new: SinkDefinition) {
        if let before = old.bridge, let after = new.bridge {
            needsEntry = !after.outbound.continues(before.outbound)
            if after.misdirectsMessages(of: before) { harmfulField = "mqtt" }
        }
        guard new.conditionText != nil, new.conditionText != old.conditionText else { return }
        harmfulField = "where"
        needsEntry = true
    }
}
