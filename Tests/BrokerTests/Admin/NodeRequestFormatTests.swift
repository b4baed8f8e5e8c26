import Base
import KV
import MQTT
import NodeAPI
import Policy
import TestKit
import Testing

@Suite("Wire format of admin requests and responses")
struct NodeRequestFormatTests {
    private static let session = AdminSessionName(
        tenant: .standard, clientID: Array("anna".utf8))
    private static let connection = AdminConnectionName(session: session, token: 0x1234_5678_9ABC)

    private static let range = RangeID(store: .inbox, number: .max)

    static var message: AdminMessage {
        var message = AdminMessage(topic: Array("a/b".utf8))
        message.qos = .exactlyOnce
        message.retain = true
        message.expirySeconds = 60
        message.publishedAt = 1_700_000_000_000
        message.publisher = Array("api".utf8)
        message.properties.payloadFormat = 1
        message.properties.contentType = Array("text/plain".utf8)
        message.properties.responseTopic = Array("answers".utf8)
        message.properties.correlationData = [0, 255]
        message.properties.userProperties = [
            .init(name: Array("a".utf8), value: []), .init(name: Array("a".utf8), value: [0x62]),
        ]
        message.payload = Array("hello".utf8)
        return message
    }

    private static var list: AdminList {
        var list = AdminList(tenant: .standard)
        list.pattern = Array("sensor-".utf8)
        list.presence = .offline
        list.cursor = [1, 2, 3]
        list.limit = 17
        list.search.user = [0x75]
        list.search.network = IPNetwork("10.1.0.0/16")
        list.search.node = NodeID(4)
        _ = list.search.requireSubscription(topic: [0x61])
        return list
    }

    static var requests: [NodeRequest] {
        let subscription = AdminSubscription(
            filter: Array("a/#".utf8), options: SubscriptionOptions(rawValue: 0x2E),
            subscriptionID: 9)
        return [
            .publish(AdminPublish(tenant: .standard, message: message)),
            .connectedSessions(list),
            .connection(connection),
            .connectionSubscriptions(connection, skip: 0), .disconnect(connection),
            .diagnostic(.recentDrops(HistoryQuery(tenant: nil))), .diagnostic(.will(connection)),
            .diagnostic(.refusals(HistoryQuery(tenant: .standard))),
            .diagnostic(.usage(from: "a", limit: 3)), .diagnostic(.journal(.alerts, from: 7)),
            .diagnostic(.traffic(connection)), .diagnostic(.tenantMetrics(.standard)),
            .diagnostic(.ranking(RankingQuery(tenant: .standard, counter: .bytesOut, limit: 3))),
            .diagnostic(.tenantHistory(.standard, from: 7)),
            .data(.connectionQueue(list, token: 5)), .data(.disconnectMatching(list, nil)),
            .data(.disconnect(connection, AdminRedirect(isPermanent: true, reference: "b:1883"))),
            .data(
                .publishOnce(.init(tenant: .standard, message: message), key: [1], fingerprint: 8)),
            .diagnostic(.drops(session, topic: [0x61], publisher: [0x62])), .diagnostic(.tenants),
            .diagnostic(
                .check(
                    DeliveryCheck(
                        .subscriber, session, topic: [0x61], qos: .atLeastOnce, payloadBytes: 3))),
            .subscribeConnection(connection, subscription),
            .unsubscribeConnection(connection, filter: [0x61]), .snapshot,
            .changeRange(range, .split(near: [0x80, 0], boundaryVersion: 3)),
            .changeRange(range, .split(near: nil, boundaryVersion: nil)),
            .verifyRange(range, begins: true),
            .changeRange(range, .transfer(to: NodeID(9))),
            .changeConfiguration([.delete(.user("ann", in: .standard), if: .revision(4))]),
        ]
    }

    static var responses: [AdminResponse] {
        var known = AdminSession(clientID: Array("anna".utf8))
        known.user = Array("user".utf8)
        known.isStored = true
        known.isOnline = true
        known.owner = .init(
            address: WorkerAddress(node: NodeID(1), worker: WorkerIndex(3)), token: 77)
        known.expirySeconds = 5
        known.expiresAt = 6
        known.hasWill = true
        known.subscriptionCount = 7
        known.queuedMessages = 8
        known.queuedBytes = 9
        var connected = AdminConnection()
        connected.peer = "127.0.0.1:9"
        connected.listener = "tcp"
        connected.version = .v311
        connected.isWebSocket = true
        connected.keepAlive = 60
        connected.connectedAt = 1_700_000_000_000
        connected.inFlight = 1
        connected.receiveMaximum = 65_535
        var snapshot = MetricsSnapshot(worker: WorkerIndex(1))
        snapshot[.publishesIn] = 5
        var tenant = MetricsSnapshot.Tenant(name: "default")
        tenant.events = [1: 2, 3: 4]
        tenant.drops = [5: 6]
        tenant.bytesIn = 7
        snapshot[latency: .fsync].record(nanoseconds: 300_000)
        snapshot.tenants = [tenant]
        return [
            .refused(.notFound), .done, .published(.delivered),
            .configurationChanged(.applied(revision: 7, existed: [true, false])),
            .configurationChanged(.conflict(index: 1, revision: nil)),
            .configurationChanged(.full(index: 2)),
            .published(.noMatchingSubscribers), .published(.refused(.quotaExceeded)),
            .data(.removed(3, cursor: [1])),
            .data(.keyed(.duplicate)),
            .diagnostic(DiagnosticResponse(workers: 2, .findings([Finding("a", .delays, "b")]))),
            .diagnostic(DiagnosticResponse(workers: 2, .refusals([RecentRefusal()]))),
            .diagnostic(
                DiagnosticResponse(
                    workers: 2, .entries([JournalEntry(time: 1, texts: ["a"], numbers: [2])]))),
            .diagnostic(DiagnosticResponse(workers: 2, .drops([RecentDrop(.expired, at: 5)]))),
            .sessionPage(AdminSessionPage(sessions: [known], cursor: [0])),
            .connection(connected),
            .subscriptionPage(
                [
                    AdminSubscription(
                        filter: [0x61], options: SubscriptionOptions(rawValue: 1))
                ], hasMore: true),
            .subscribed(maximumQoS: .atLeastOnce, isNew: true), .snapshot(snapshot),
        ] + outcomes.map { .rangeChange($0) }
    }

    private static let outcomes: [RangeChangeOutcome] = [
        .split(upper: range, key: [1, 2]), .transferred, .notLeader(leader: address),
        .notLeader(leader: nil), .staleVersion(current: 4), .invalidKey, .singleKey, .busy,
        .tooManyRanges, .notVoter, .nodeUnavailable, .unknown,
    ]

    private static let address = WorkerAddress(node: NodeID(3), worker: WorkerIndex(2))

    @Test("every request round-trips through its encoding", arguments: requests)
    func request(request: NodeRequest) {
        let envelope = request.envelope(ticket: 42, to: Self.address)
        let read = envelope.withRawSpan { NodeRequest.decode(envelope: $0) }
        #expect(read?.ticket == 42 && read?.address == Self.address)
        #expect(read?.request == request)
    }

    @Test("every response round-trips through its encoding", arguments: responses)
    func respond(response: AdminResponse) {
        #expect(AdminResponse.decode(response.encoded) == response)
    }

    @Test("a request that is truncated or has trailing bytes is not decoded", arguments: requests)
    func splitRequest(request: NodeRequest) {
        let envelope = request.envelope(ticket: 1, to: Self.address)
        for count in 19..<envelope.count {
            let read = Array(envelope[..<count]).withRawSpan {
                NodeRequest.decode(envelope: $0)?.request
            }
            #expect(read == nil, "\(count) of \(envelope.count) bytes")
        }
        let longer = (envelope + [0]).withRawSpan { NodeRequest.decode(envelope: $0)?.request }
        #expect(longer == nil)
    }

    @Test("a truncated response is not decoded", arguments: responses)
    func splitResponse(response: AdminResponse) {
        let bytes = response.encoded
        for count in 0..<bytes.count {
            #expect(AdminResponse.decode(Array(bytes[..<count])) == nil)
        }
    }

    @Test(
        "decoding corrupt bytes never traps",
        arguments: Seed.series(8))
    func mutations(seed: Seed) {
        var random = SeededRandom(seed: seed.value)
        for request in Self.requests {
            for _ in 0..<50 {
                var envelope = request.envelope(ticket: 1, to: Self.address)
                envelope[random.below(envelope.count)] = UInt8(random.below(256))
                _ = envelope.withRawSpan { NodeRequest.decode(envelope: $0)?.ticket }
            }
        }
        for response in Self.responses {
            for _ in 0..<50 {
                var bytes = response.encoded
                bytes[random.below(bytes.count)] = UInt8(random.below(256))
                _ = AdminResponse.decode(bytes)
            }
        }
    }

    @Test("each metric has one descriptor and a unique name")
    func metricTable() {
        let described =
            MetricTable.rows.map(\.metric) + ServiceMetric.Slot.allCases.map(MetricID.init)
        let used = MetricID.allCases.filter { $0 != .unused57 }
        #expect(described.sorted { $0.rawValue < $1.rawValue } == used)
        let metrics = MetricTable.rows.filter { $0.kind != .memory && $0.kind != .handedBack }
        #expect(Set(metrics.map(\.name)).count == metrics.count)
        let owners = MetricTable.memoryRows
        #expect(Set(owners.map(\.name)).count == owners.count)
        #expect(owners.allSatisfy { $0.kind == .memory })
        let causes = MetricTable.handBackRows
        #expect(Set(causes.map(\.name)).count == causes.count)
        #expect(causes.allSatisfy { $0.kind == .handedBack })
        #expect(metrics.count + owners.count + causes.count == MetricTable.rows.count)
    }
}
