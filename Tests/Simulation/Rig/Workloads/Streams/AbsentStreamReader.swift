import Base
import Inbox
import MQTT
import NodeAPI
import Policy

private let tenant = WorkloadKind.streams.tenant

/// A persistent session that replays some topics of a stream, leaves, and returns at the end of the
/// run. Checks that it then gets as many messages as its backlog has shown.
final class AbsentStreamReader {
    private let rig: Rig
    private let client: RigClient
    private let record: StoredStream
    private let filter: String
    private var request: UInt16?
    private var isSubscribed = false
    private var isAway = false
    private var connectsAt = Instant.zero
    private var activeAt = Instant.zero
    /// The messages that it had received at its return, and its backlog then.
    private var shown: (received: Int, backlog: UInt64?)?

    init(_ rig: Rig, _ record: StoredStream, filter: String, name: String) {
        (self.rig, self.record, self.filter) = (rig, record, filter)
        client = RigClient(rig, in: tenant, name)
    }

    var isSettled: Bool {
        isSubscribed && (shown == nil && !isAway || rig.now > activeAt + .milliseconds(500))
    }

    /// Call this every 10 ms.
    func act(mayStay: Bool, _ random: inout SeededRandom) {
        guard !isAway else { return }
        let count = client.received.count
        client.receive()
        if client.received.count > count || !client.isConnected { activeAt = rig.now }
        if isSubscribed, shown == nil, !mayStay || random.below(300) == 0 {
            if client.link != nil { client.cut() }
            isAway = true
            activeAt = rig.now
        } else if client.link == nil {
            guard rig.now >= connectsAt else { return }
            connectsAt = rig.now + .milliseconds(250)
            request = nil
            client.connect(
                to: rig.anyWorker(of: nil, &random), cleanStart: false, expirySeconds: .max
            ) { $0.properties.receiveMaximum = 20 }
        } else if client.isConnected, !isSubscribed {
            subscribe()
        }
    }

    private func subscribe() {
        guard let request else {
            return request = client.subscribe(
                ["$replay/\(record.name)/earliest/+/\(filter)"], qos: .atLeastOnce)
        }
        guard let code = client.responses[request]?.first else { return }
        (isSubscribed, self.request) = (!code.isFailure, nil)
    }

    /// Counts its backlog as the API does, and lets it return. Nothing may be published any more.
    func measure(
        _ states: [PartitionState?], of fullFilter: String,
        query: (InboxQuery, SessionName) -> [UInt8]
    ) {
        let name = SessionName(tenant: record.tenant.bytes, clientID: Array(client.clientID.utf8))
        let counter = BacklogCounter(
            states, tenant: name.tenant, topics: record.topics.map { Array($0.utf8) }, now: .zero,
            pagesMax: 1_000)
        var backlog: UInt64?
        if let cursor = StoredReplay.decodeList(query(.replays(name), name))?.first?.cursor,
            let summary = SessionSummary.decode(query(.show(name), name))
        {
            let unread = counter.count(from: cursor, filters: [Array(fullFilter.utf8)]) {
                StreamPage.decode(query(.streamRead($0), $0.partition))
            }
            backlog = unread?.messages.map { $0 + UInt64(summary.queuedMessages) }
        }
        shown = (client.received.count, backlog)
        activeAt = rig.now
        isAway = false
    }

    func verify(_ journal: inout Journal) {
        // The notice of a restored stream's gap has no payload, and is no part of the backlog.
        let messages = client.received.dropFirst(shown?.received ?? 0)
        let delivered = UInt64(messages.count { !journal.hasRestore || !$0.payload.isEmpty })
        guard shown?.backlog != delivered else { return }
        let backlog = shown?.backlog.map { "\($0)" } ?? "unknown"
        journal.fail("\(client.clientID): its backlog was \(backlog), but it got \(delivered)")
    }
}
