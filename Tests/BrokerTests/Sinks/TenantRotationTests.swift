import Base
import Inbox
import Policy
import SinkRuntime
import Testing

/// A `TenantRotation` with models of the tenants' queues. Every message has ten bytes.
private struct ModelRotation {
    struct Message: Equatable {
        let tenant: TenantName
        let sequence: UInt64
        let receipt: QueueReceipt
    }

    var rotation: TenantRotation
    var queues: [TenantName: [UInt64]] = [:]
    var incarnation: UInt64 = 1
    /// In the order of reading.
    var held: [Message] = []
    private var lastSequences: [TenantName: UInt64] = [:]

    init(window: Int) { rotation = TenantRotation(window: (window, 100 * window)) }

    mutating func publish(_ count: Int, in tenant: TenantName) {
        let last = lastSequences[tenant] ?? 0
        queues[tenant, default: []] += last + 1...last + UInt64(count)
        lastSequences[tenant] = last + UInt64(count)
    }

    mutating func list() {
        for tenant in queues.keys.sorted() {
            guard let queue = queues[tenant], let oldest = queue.first else { continue }
            var backlog = TenantBacklog.blank
            backlog.incarnation = incarnation
            backlog.oldestSequence = oldest
            backlog.newestSequence = lastSequences[tenant] ?? 0
            backlog.messages = UInt32(queue.count)
            backlog.bytes = UInt64(10 * queue.count)
            rotation.recordListed(backlog, of: tenant)
        }
    }

    mutating func respond(to fetch: TenantRotation.Fetch, fails: Bool = false) {
        let tenant = fetch.queue.tenant
        let unread = (queues[tenant] ?? []).filter { $0 >= fetch.first }
        let sequences = unread.prefix(fails ? 0 : fetch.most.messages)
        let entries = sequences.map { QueueReceipt(sequence: $0, byteCount: 10) }
        for (sequence, receipt) in zip(sequences, rotation.recordFetched(entries, by: fetch)) {
            held.append(Message(tenant: tenant, sequence: sequence, receipt: receipt))
        }
    }

    mutating func read() {
        list()
        while let fetch = rotation.nextFetch() { respond(to: fetch) }
    }

    mutating func finish(_ count: Int) -> [Message] {
        let finished = Array(held.prefix(count))
        held.removeFirst(finished.count)
        for message in finished { rotation.finish(message.receipt) }
        return finished
    }

    mutating func respond(to acknowledgement: TenantRotation.Acknowledgement, fails: Bool = false) {
        if !fails {
            let done = Set(acknowledgement.sequences)
            queues[acknowledgement.queue.tenant]?.removeAll { done.contains($0) }
        }
        rotation.recordResult(of: acknowledgement, isApplied: !fails)
    }

    mutating func acknowledge() {
        while let next = rotation.nextAcknowledgement() { respond(to: next) }
    }

    mutating func dropWithdrawn() {
        let withdrawn = rotation.takeWithdrawn()
        held.removeAll { withdrawn.contains($0.receipt.sequence) }
    }

    func heldCount(of tenant: TenantName) -> Int { held.count { $0.tenant == tenant } }
}

@Suite("The rotation through the tenants of a sink")
struct TenantRotationTests {
    private let tenants = (0..<8).compactMap { TenantName("t\($0)") }

    @Test("each message is read once, in order and within the window", arguments: 1...20)
    func randomResponses(seed: Int) {
        var model = ModelRotation(window: 40)
        var random = SeededRandom(seed: UInt64(seed))
        var fetches: [TenantRotation.Fetch] = []
        var acknowledgements: [TenantRotation.Acknowledgement] = []
        var finished: [TenantName: UInt64] = [:]
        var lastReceipt: UInt64 = 0
        var isRight = true
        for step in 0..<1_200 {
            let tenant = tenants[random.below(tenants.count)]
            let isCalm = step >= 400
            if !isCalm, random.chance(percent: 20) {
                model.publish(1 + random.below(30), in: tenant)
            }
            if random.chance(percent: 30) { model.list() }
            while let fetch = model.rotation.nextFetch() { fetches.append(fetch) }
            while let next = model.rotation.nextAcknowledgement() { acknowledgements.append(next) }
            let fails = !isCalm && random.chance(percent: 20)
            if !fetches.isEmpty {
                model.respond(to: fetches.remove(at: random.below(fetches.count)), fails: fails)
            }
            if !acknowledgements.isEmpty {
                let index = random.below(acknowledgements.count)
                model.respond(to: acknowledgements.remove(at: index), fails: fails)
            }
            if !isCalm, random.chance(percent: 5), let queue = model.rotation.queue(of: tenant) {
                model.rotation.withdraw(queue)
                model.dropWithdrawn()
            }
            isRight = isRight && model.held.count <= 40 && model.heldCount(of: tenant) <= 20
            for message in model.finish(isCalm ? 40 : random.below(8)) {
                finished[message.tenant, default: 0] += 1
                isRight =
                    isRight && message.sequence == finished[message.tenant]
                    && message.receipt.sequence > lastReceipt
                lastReceipt = message.receipt.sequence
            }
        }
        #expect(isRight)
        #expect(model.queues.values.joined().isEmpty)
        #expect(tenants.compactMap(model.rotation.queue) == [], "an idle tenant has no record")
    }

    @Test("a flood gets half of the window, and leaves room for another tenant")
    func flood() {
        var model = ModelRotation(window: 400)
        model.publish(1_000, in: tenants[0])
        model.read()
        #expect(model.held.count == 200)
        #expect(model.rotation.isFull)
        model.publish(3, in: tenants[1])
        model.read()
        #expect(model.heldCount(of: tenants[1]) == 3)
    }

    @Test("beside many floods, a quiet tenant waits for the window and one rotation")
    func manyFloods() {
        var model = ModelRotation(window: 400)
        for tenant in tenants.dropLast() { model.publish(1_000, in: tenant) }
        model.read()
        model.publish(1, in: tenants[7])
        var sent: [TenantName] = []
        for _ in 0..<10 {
            sent += model.finish(100).map(\.tenant)
            model.acknowledge()
            model.read()
        }
        #expect(sent.prefix(2 * 400 + 1).contains(tenants[7]))
    }

    @Test("a tenant whose messages are refused holds few of them in front of another's")
    func refusals() {
        var model = ModelRotation(window: 4_000)
        model.publish(1_000, in: tenants[0])
        model.read()
        for _ in 0..<10 { model.rotation.recordRefusal(of: tenants[0]) }
        model.dropWithdrawn()
        #expect(model.held.count == 1_000, "nobody else waits")
        model.publish(1, in: tenants[1])
        model.read()
        model.rotation.recordRefusal(of: tenants[0])
        model.dropWithdrawn()
        #expect(model.held.map(\.tenant) == [tenants[1]])
        model.read()
        #expect(model.heldCount(of: tenants[0]) == TenantRotation.allowanceMin)
        _ = model.finish(.max)
        model.acknowledge()
        model.read()
        #expect(model.held.count == 2 * TenantRotation.allowanceMin, "it recovers")
        model.rotation.isSearching = true
        model.read()
        #expect(model.held.count == 1_000 - TenantRotation.allowanceMin)
    }

    @Test("a tenant that is passed over keeps its messages, and holds up no other")
    func passedOver() {
        var model = ModelRotation(window: 40)
        model.publish(5, in: tenants[0])
        model.publish(5, in: tenants[1])
        model.list()
        while let fetch = model.rotation.nextFetch(isPassedOver: { $0 == tenants[0] }) {
            model.respond(to: fetch)
        }
        #expect(model.held.map(\.tenant) == Array(repeating: tenants[1], count: 5))
        model.read()
        #expect(model.heldCount(of: tenants[0]) == 5)
    }

    @Test("the successor of a purged tenant gets none of its messages or acknowledgements")
    func successor() throws {
        var model = ModelRotation(window: 40)
        model.publish(5, in: tenants[0])
        model.read()
        _ = model.finish(2)
        model.publish(1, in: tenants[0])
        model.list()
        let pending = model.rotation.nextFetch()
        let late = try #require(pending)
        model.incarnation = 2
        model.queues[tenants[0]] = [1, 2]
        model.list()
        model.respond(to: late)
        model.dropWithdrawn()
        #expect(model.held == [])
        model.acknowledge()
        model.read()
        #expect(model.held.map(\.sequence) == [1, 2])
    }

    @Test("a listing is due soon after a wake-up, and each second without one")
    func pace() {
        var pace = ListingPace(batchDelay: .zero)
        pace.recordStart(ranges: 2, now: .zero)
        #expect(pace.dueAt == Instant.zero + .seconds(1))
        pace.request()
        #expect(pace.dueAt == Instant.zero + ListingPace.pauseMin)
        pace.recordListed(1_000_000)
        #expect(pace.dueAt == Instant.zero + .seconds(1))
    }
}
