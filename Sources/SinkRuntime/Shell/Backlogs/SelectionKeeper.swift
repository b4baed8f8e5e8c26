import Base
import NodeAPI
import Policy
import Queues
import Sinks

/// Keeps a new definition of a sink from dropping or misdirecting the sink's backlog. It applies
/// the rule of `BacklogMark`, and blocks the thread that uses the channel.
///
/// Queued messages keep the old definition through `EarlierSelections`. Those that are still in a
/// stream cannot, because a queue does not store their offsets. They must reach the queue first.
struct SelectionKeeper {
    private let stored: StoredConnector
    private let change: SelectionChange
    /// The field by which the new definition could drop or misdirect an unread message.
    private let unreadField: String?
    private let channel: NodeChannel

    /// Nil unless both are sinks that can be read.
    init?(from stored: StoredConnector, to new: ConnectorDefinition, _ channel: NodeChannel) {
        guard let running = try? ConnectorDefinition(running: stored), let old = running.sink,
            let sink = new.sink
        else { return nil }
        self.stored = stored
        self.channel = channel
        change = SelectionChange(from: old, to: sink)
        // A sink that only adds or removes `from` finishes its old source: see `SinkHandover`.
        if let from = old.source, let to = sink.source, from.stream != to.stream {
            unreadField = "from"
        } else if old.source != nil, sink.source?.isFiltered == true,
            !new.takesAllTopics(of: running)
        {
            unreadField = "topics"
        } else {
            unreadField = change.harmfulField
        }
    }

    /// Waits for the messages that cannot keep the old definition. Says which of them remain.
    func loss() throws(QueueError) -> String? {
        if let field = unreadField, let mark = try UnreadMark(stored, channel) {
            let count = try channel.drain([mark], isMoving: stored.forwardsMessages)[0]
            if count > 0 {
                return Self.text(field, "\(count) messages that it has not read from its stream")
            }
        }
        guard let field = change.harmfulField, let obstacle = try obstacle() else { return nil }
        let mark: any BacklogMark =
            try stored.tenant == nil
            ? TenantBacklogMark(stored, channel) : QueueMark(stored.queues, channel)
        let count = try channel.drain([mark], isMoving: stored.forwardsMessages)[0]
        return count > 0
            ? Self.text(field, "its \(count) queued messages, because \(obstacle)") : nil
    }

    /// The value for the new record. Call it after `loss`, during which the sink may have queued
    /// older messages from its stream.
    func selections() throws(QueueError) -> EarlierSelections {
        var selections = stored.earlier
        guard change.needsEntry, stored.tenant != nil, try isPermitted() else { return selections }
        if change.harmfulField == nil, try isFull() { return selections }
        selections.append(stored.definition, until: try QueueMark(stored.queues, channel).ends)
        return selections
    }

    /// Why the queued messages cannot keep the old definition, or nil if they can.
    private func obstacle() throws(QueueError) -> String? {
        guard stored.tenant != nil else { return "the sink serves all tenants" }
        guard try isPermitted() else { return "the cluster's upgrade is not finalized" }
        return try isFull() ? "they keep \(EarlierSelections.countMax) definitions already" : nil
    }

    private func isPermitted() throws(QueueError) -> Bool {
        try channel.call { $0.status($1) }.activeVersion.keepsSinkSelection
    }

    /// Whether another entry would displace one that still has messages.
    private func isFull() throws(QueueError) -> Bool {
        guard let oldest = stored.earlier.displaced else { return false }
        return try QueueMark(stored.queues, at: oldest.ends, channel).remaining() > 0
    }

    private static func text(_ field: String, _ messages: String) -> String {
        let harm =
            field == "mqtt" ? "its prefixes or mappings can misdirect" : "'\(field)' can drop"
        return "the change of \(harm) \(messages)"
    }
}
