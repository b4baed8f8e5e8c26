import Base
import MQTT
import NodeAPI
import Policy

/// The recent drops of one worker, summed by client and reason, for `why`. It is always on.
///
/// Every drop is counted, but its event record is built only for a sample, so that a flood of drops
/// costs one table lookup each. Drops of clients that get no sample share an entry without a name.
///
/// Owned by one worker. Entries and samples are divided among tenants; see `DiagnosticLimits`.
package struct DropHistory {
    private struct Key: Hashable {
        let tenant: Int32
        let kind: EventKind
        let reason: DropReason
        /// A hash that identifies the client, or 0 for the entry without a name.
        let client: UInt64
    }

    /// Names are shown shortened, so they are compared by hash.
    private struct Name {
        let hash: UInt64
        let text: String

        init(_ name: String) {
            hash = BucketHash.hash(Array(name.utf8))
            text = String(shortening: name.utf8)
        }
    }

    private final class Entry {
        var drop: RecentDrop
        let tenant: String
        /// Nil if the entry sums the drops of any clients.
        var client: Name?
        /// The topics of the newest samples, oldest first.
        var topics: [Name] = []
        /// Whether some drops have topics that may be missing from `topics`.
        var isIncomplete = false
        var cause: EventCause
        var samples = RateWindow()

        init(_ drop: RecentDrop, tenant: String) {
            self.drop = drop
            self.tenant = tenant
            cause = drop.reason.cause
        }

        /// Without `topic`, it names the newest one.
        func summary(topic: Name? = nil) -> RecentDrop {
            var summary = drop
            summary.clientID = client?.text ?? ""
            summary.topic = (topic ?? topics.last)?.text ?? ""
            summary.hasOtherTopics = topics.count > 1
            return summary
        }
    }

    private var table = RecentTable<Key, Entry>(countMax: 2 * DiagnosticLimits.dropEntriesKept)
    private var samples = DropSampleBudget()
    /// The time of the current turn, in milliseconds since 1970.
    package var milliseconds: UInt64 = 0

    package init() {}

    package var count: Int { table.count }

    // MARK: Recording

    /// `client` is a hash that identifies the client, or 0 if only the record names it.
    @inline(never)
    package mutating func add(
        _ reason: DropReason, kind: EventKind, _ tenant: TenantSlot, count: Int, client: UInt64,
        _ build: () -> EventRecord
    ) {
        func key(_ client: UInt64) -> Key {
            Key(tenant: tenant.index, kind: kind, reason: reason, client: client)
        }
        let known = client == 0 ? nil : table.use(key(client))
        let isSampled =
            known?.samples.take(DiagnosticLimits.dropSamplesPerEntry, at: milliseconds) != false
            && samples.take(for: tenant, at: milliseconds)
        let entry: Entry
        if isSampled {
            let record = build()
            let name = Name(record.tenant + "/" + (record.subject?.clientID ?? ""))
            let own = key(client == 0 ? name.hash : client)
            entry = known ?? table.use(own) ?? insert(own, record)
            sample(record, into: entry)
        } else {
            entry = known ?? table.use(key(0)) ?? insert(key(0), build())
            entry.isIncomplete = true
        }
        entry.drop.count += count
        entry.drop.lastAt = milliseconds
    }

    private mutating func insert(_ key: Key, _ record: EventRecord) -> Entry {
        let entry = Entry(RecentDrop(key.reason, at: milliseconds), tenant: record.tenant)
        entry.drop.isOfSubscriber = Self.details(record, key.reason).isOfSubscriber
        if key.client != 0, let name = record.subject?.clientID, !name.isEmpty {
            entry.client = Name(name)
        }
        table.set(entry, for: key, share: UInt64(truncatingIfNeeded: key.tenant))
        return entry
    }

    private func sample(_ record: EventRecord, into entry: Entry) {
        let reason = entry.drop.reason
        entry.cause = record.cause ?? reason.cause
        guard let topic = Self.details(record, reason).topic.map(Name.init) else { return }
        entry.topics.removeAll { $0.hash == topic.hash }
        entry.topics.append(topic)
        guard entry.topics.count > DiagnosticLimits.topicsPerDropEntry else { return }
        entry.topics.removeFirst()
        entry.isIncomplete = true
    }

    private static func details(_ record: EventRecord, _ reason: DropReason) -> DroppedMessages {
        DroppedMessages(record.event, reason: reason, count: 1, isClientMessage: false)
    }

    mutating func forget(_ tenant: TenantName) { table.removeAll { $0.tenant == tenant.text } }

    // MARK: Queries

    /// Returns the most relevant drops for a receiver, for a shared group that matches the topic,
    /// and of the topic before a receiver was chosen. `publisher` is empty if it is not known.
    package func drops(
        for name: AdminSessionName, topic: [UInt8], publisher: [UInt8],
        rules: AccessInspector? = nil, _ settings: TenantSettings
    ) -> [RecentDrop] {
        let (receiver, sender) = (BucketHash.hash(name.clientID), BucketHash.hash(publisher))
        let topicHash = BucketHash.hash(topic)
        let span = UInt64(DiagnosticLimits.unattributedDropTime.nanoseconds / 1_000_000)
        var found: [(drop: RecentDrop, cause: EventCause)] = []
        for entry in table.entries(where: { $0.tenant == name.tenant.text }) {
            let same = entry.topics.first { $0.hash == topicHash }
            let isOfSender = !entry.drop.isOfSubscriber && entry.client?.hash == sender
            // A flood on one topic is incomplete too, but it says nothing about other topics.
            let isOpen =
                entry.topics.isEmpty || entry.isIncomplete && (entry.topics.count > 1 || isOfSender)
            let isRelevant =
                if entry.drop.isOfSubscriber, let client = entry.client {
                    client.hash == receiver || Self.isGroup(client.text, matching: topic)
                } else {
                    same != nil || isOpen && (isOfSender || entry.drop.lastAt + span > milliseconds)
                }
            guard isRelevant else { continue }
            var drop = entry.summary(topic: same)
            drop.mayConcernTopic = same != nil || isOpen && entry.client != nil
            found.append((drop, entry.cause))
        }
        found.sort { $0.drop.isMoreRelevant(than: $1.drop) }
        return found.prefix(DiagnosticLimits.dropsShown).map { one in
            var drop = one.drop
            let cause = rules?.namingRuleSets(in: one.cause, of: name.tenant.text) ?? one.cause
            drop.cause = cause.explained(settings)
            return drop
        }
    }

    /// Returns the newest drops, with their tenants. No Local is left out: it loses nothing.
    package func drops(
        _ query: HistoryQuery, rules: AccessInspector? = nil,
        _ settings: (TenantName) -> TenantSettings
    ) -> [RecentDrop] {
        let matches = query.matcher()
        let found = table.entries {
            $0.drop.reason != .noLocal
                && matches($0.tenant, $0.client?.text ?? "", $0.client?.hash ?? 0)
        }
        return found.prefix(query.limit).map { entry in
            var drop = entry.summary()
            drop.tenant = entry.tenant
            let cause = rules?.namingRuleSets(in: entry.cause, of: entry.tenant) ?? entry.cause
            drop.cause = cause.explained(settings(TenantName(entry.tenant) ?? .standard))
            return drop
        }
    }

    private static func isGroup(_ name: String, matching topic: [UInt8]) -> Bool {
        guard name.utf8.first == UInt8(ascii: "$"), let shared = SharedName(Array(name.utf8)) else {
            return false
        }
        return shared.filter.withUnsafeBytes { filter in
            topic.withUnsafeBytes { TopicMatch.matches(filter: filter, topic: $0) }
        }
    }
}
