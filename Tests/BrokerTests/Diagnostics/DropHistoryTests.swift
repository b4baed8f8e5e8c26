import Base
import Broker
import NodeAPI
import Policy
import Testing

@Suite("The history of drops")
struct DropHistoryTests {
    private static func record(_ tenant: String, _ client: String, _ event: Event) -> EventRecord {
        EventRecord(
            milliseconds: 0, tenant: tenant,
            subject: EventSubject(user: "", clientID: client, peer: ""), event: event)
    }

    /// Adds a drop for a subscriber, and returns whether its record was built.
    @discardableResult
    private static func drop(
        _ history: inout DropHistory, _ client: String, topic: String = "a",
        tenant: String = "default"
    ) -> Bool {
        var isBuilt = false
        history.add(
            .overflow, kind: .qos1Dropped, TenantSlot(tenant == "default" ? 0 : 1), count: 1,
            client: BucketHash.hash(Array(client.utf8))
        ) {
            isBuilt = true
            let event = PushEvent.qos1Dropped(topic: topic, filter: "", size: 0, reason: .overflow)
            return record(tenant, client, .push(event))
        }
        return isBuilt
    }

    private static func drops(
        _ history: DropHistory, _ client: String, topic: String = "a"
    ) -> [RecentDrop] {
        history.drops(
            for: AdminSessionName(tenant: .standard, clientID: Array(client.utf8)),
            topic: Array(topic.utf8), publisher: [], .standard)
    }

    @Test(
        "a drop of a publish is found by its topic, with its cause", arguments: DropReason.allCases)
    func everyReason(reason: DropReason) {
        var history = DropHistory()
        history.add(reason, kind: .messageDropped, TenantSlot(0), count: 3, client: 1) {
            Self.record(
                "default", "p", .session(.messageDropped(topic: "a", qos: 0, reason: reason)))
        }
        let found = Self.drops(history, "c")
        #expect(found.map(\.reason) == [reason])
        #expect(found.first?.count == 3)
        #expect(found.first?.clientID == "p")
        #expect(found.first?.cause.hasPrefix(reason.cause.text) == true)
        #expect(Self.drops(history, "c", topic: "b").isEmpty)
    }

    @Test("a flood is counted exactly, but builds few records")
    func flood() {
        var history = DropHistory()
        let built = (0..<10_000).count { Self.drop(&history, "c", topic: "t/\($0)") }
        #expect(built <= DiagnosticLimits.dropSamplesPerEntry + 1)
        #expect(history.count == 1)
        #expect(Self.drops(history, "c").map(\.count) == [10_000])
    }

    @Test("drops of too many clients in one second are counted without a name")
    func manyClients() {
        var history = DropHistory()
        for number in 0..<DiagnosticLimits.dropSamplesPerSecond + 500 {
            Self.drop(&history, "c\(number)")
        }
        let found = Self.drops(history, "unseen")
        #expect(found.map(\.count) == [500])
        #expect(found.first?.clientID == "")
    }

    @Test("the oldest entries are discarded, and an entry in use is kept")
    func bounded() {
        var history = DropHistory()
        let total = 3 * DiagnosticLimits.dropEntriesKept
        for number in 0..<total {
            history.milliseconds += 10
            Self.drop(&history, "c\(number)")
            Self.drop(&history, "steady")
        }
        #expect(history.count <= 2 * DiagnosticLimits.dropEntriesKept)
        #expect(Self.drops(history, "c0").isEmpty)
        #expect(Self.drops(history, "steady").map(\.count) == [total])
    }

    @Test("another tenant's flood takes neither a tenant's entries nor its samples")
    func divided() {
        var history = DropHistory()
        Self.drop(&history, "early")
        for second in 1...3 {
            history.milliseconds += 1_000
            for number in 0...DiagnosticLimits.dropSamplesPerSecond {
                Self.drop(&history, "c\(second)-\(number)", tenant: "acme")
            }
        }
        Self.drop(&history, "late")
        let found = history.drops(HistoryQuery(tenant: .standard)) { _ in .standard }
        #expect(found.map(\.clientID) == ["late", "early"])
    }

    @Test("drops for another client or in another tenant are not shown")
    func separated() {
        var history = DropHistory()
        Self.drop(&history, "other")
        Self.drop(&history, "c", tenant: "acme")
        #expect(Self.drops(history, "c").isEmpty)
    }
}
