import Base
import Broker
import Testing

struct WakeUpPolicyTests {
    /// One worker, which 3,000 devices publish to in turn.
    private struct Fleet {
        var policy: WakeUpPolicy
        let load: NodeLoad
        var hasPeers = false
        var isCarried = false
        private(set) var notices: [GatheringNotice] = []
        private(set) var now = Instant(nanoseconds: 1_000_000_000)
        private var next: Int32 = 0

        init(_ options: WakeUpOptions = .init(isAutomatic: true), load: NodeLoad = NodeLoad()) {
            policy = WakeUpPolicy(options)
            self.load = load
            policy.review(at: now, load)
        }

        /// Returns the interval at the end. `other` adds input in each millisecond.
        mutating func run(
            perSecond: Int = 3_000, devices: Int32 = 3_000, milliseconds: Int = 1_000,
            other: (inout WakeUpPolicy, _ millisecond: Int, Instant) -> Void = { _, _, _ in }
        ) -> Duration {
            for millisecond in 1...milliseconds {
                now = now + .milliseconds(1)
                let due = millisecond * perSecond / 1_000 - (millisecond - 1) * perSecond / 1_000
                // The order within a turn varies, as it does on real sockets.
                if millisecond % 3 == 0 { other(&policy, millisecond, now) }
                for _ in 0..<due {
                    next = (next + 1) % devices
                    policy.recordRead(from: next)
                    policy.recordPublishes(1, from: next, isWritten: false, at: now)
                }
                if millisecond % 3 != 0 { other(&policy, millisecond, now) }
                if policy.isReviewDue(at: now, load),
                    let notice = policy.review(
                        at: now, load, hasPeers: hasPeers, isCarried: isCarried)
                {
                    notices.append(notice)
                }
            }
            return policy.interval
        }

        /// Whether the write of this client would wait now.
        func isPaced(_ client: Int32) -> Bool {
            var copy = policy
            return copy.recordWrite(of: client, at: now) > now
        }

        mutating func idle(for time: Duration) -> Duration {
            now = now + time
            policy.review(at: now, load)
            return policy.interval
        }
    }

    private let automatic = WakeUpPolicy.automaticInterval

    @Test("the automatic interval needs a fleet with 1,000 publishes a second")
    func rate() {
        var fleet = Fleet()
        #expect(fleet.run(perSecond: 900) == .zero)
        #expect(fleet.run(perSecond: 1_000) == automatic)
        #expect(fleet.idle(for: .seconds(1)) == .zero)
    }

    @Test(
        "the automatic interval gathers six publishes within 1 to 2 ms, or twelve in a cluster",
        arguments: [(3_000, 2_000), (4_000, 1_500), (6_000, 1_000), (20_000, 1_000)])
    func length(rate: Int, microseconds: Int) {
        var single = Fleet()
        #expect(single.run(perSecond: rate) == .microseconds(microseconds))
        var clustered = Fleet()
        clustered.hasPeers = true
        #expect(clustered.run(perSecond: 2 * rate) == .microseconds(microseconds))
    }

    @Test("carried workers count the publishes of the whole node", arguments: [false, true])
    func carried(isCarried: Bool) {
        let load = NodeLoad()
        var other = WakeUpPolicy(.init(isAutomatic: true))
        var fleet = Fleet(load: load)
        fleet.isCarried = isCarried
        let interval = fleet.run { _, millisecond, now in
            for device in 0..<5 {
                let index = Int32(millisecond * 5 + device)
                other.recordPublishes(1, from: index, isWritten: false, at: now)
            }
            if other.isReviewDue(at: now, load) { other.review(at: now, load) }
        }
        #expect(interval == (isCarried ? WakeUpPolicy.automaticIntervalMin : automatic))
    }

    @Test(
        "a client that awaits its PUBACKs within a fleet ends the automatic interval",
        arguments: [1, 5, 20], [3_000, 15_000])
    func limitedPublisher(window: Int, rate: Int) {
        var fleet = Fleet()
        #expect(fleet.run(perSecond: rate) > .zero)
        let interval = fleet.run(perSecond: rate) { policy, millisecond, now in
            guard policy.interval == .zero || millisecond % 2 == 0 else { return }
            for _ in 1...window {
                policy.recordPublishes(1, from: 5_000, isWritten: false, at: now)
            }
        }
        #expect(interval == .zero)
        #expect(fleet.isPaced(1) && !fleet.isPaced(5_000))
    }

    @Test("a client whose batches vary ends the automatic interval whenever that slows it")
    func varyingBatches() {
        var fleet = Fleet()
        var slowed = 0
        for _ in 0..<25 {
            _ = fleet.run { policy, millisecond, now in
                if policy.interval > .zero { slowed += 1 }
                guard policy.interval == .zero || millisecond % 2 == 0 else { return }
                policy.recordPublishes(1 + millisecond % 3, from: 5_000, isWritten: false, at: now)
            }
        }
        #expect((1...750).contains(slowed))
    }

    @Test("a backend that sends commands without waiting starts and keeps the automatic interval")
    func commands() {
        var fleet = Fleet()
        for _ in 0..<3 {
            let interval = fleet.run(perSecond: 0) { policy, millisecond, now in
                policy.recordRead(from: Int32(millisecond))
                guard policy.interval == .zero || millisecond % 2 == 0 else { return }
                let count = policy.interval == .zero ? 1 : millisecond % 20 == 0 ? 3 : 2
                policy.recordPublishes(count, from: 5_000, isWritten: false, at: now)
            }
            #expect(interval == automatic)
        }
    }

    @Test("backends that send at random times keep the automatic interval")
    func randomCommands() {
        var fleet = Fleet()
        var random = SeededRandom(seed: 1)
        let intervals = (0..<60).map { _ in
            fleet.run { policy, _, now in
                for _ in 0..<3 {
                    let backend = Int32.random(in: 5_000..<5_006, using: &random)
                    policy.recordPublishes(1, from: backend, isWritten: false, at: now)
                }
            }
        }
        // The first estimate of a rate is rough, and may cost a hold.
        #expect(intervals.count { $0 > .zero } >= 55)
    }

    @Test("a backend that does not wait hides no client that does", arguments: [5_001, 5_064])
    func backendBesideLimitedPublisher(index: Int) {
        var fleet = Fleet()
        let interval = fleet.run(milliseconds: 850) { policy, millisecond, now in
            let count = 2 + millisecond % 3
            policy.recordPublishes(count, from: 5_000, isWritten: false, at: now)
            guard policy.interval == .zero || millisecond % 2 == 0 else { return }
            policy.recordPublishes(1, from: Int32(index), isWritten: false, at: now)
        }
        #expect(interval == .zero)
    }

    @Test("a client that awaits each PUBACK on a quiet worker ends the interval of the others")
    func limitedPublisherElsewhere() {
        var busy = Fleet()
        var quiet = Fleet(load: busy.load)
        #expect(busy.run() == automatic)
        _ = quiet.idle(for: .seconds(1))
        _ = quiet.run(perSecond: 0, milliseconds: 20) { policy, _, now in
            policy.recordPublishes(1, from: 7, isWritten: false, at: now)
        }
        #expect(busy.run(milliseconds: 1) == .zero)
    }

    @Test("a subscriber ends the automatic interval only if its Receive Maximum limits it")
    func smallWindow() {
        var fleet = Fleet()
        let unlimited = fleet.run { policy, _, now in
            policy.recordWindow(of: 5_000, open: 3, limit: 100, at: now)
        }
        #expect(unlimited == automatic)
        let limited = fleet.run { policy, _, now in
            policy.recordWindow(of: 5_000, open: 3, limit: 5, at: now)
        }
        #expect(limited == .zero)
    }

    @Test("devices with a small Receive Maximum and one message each keep the automatic interval")
    func manySmallWindows() {
        var fleet = Fleet()
        let interval = fleet.run { policy, millisecond, now in
            policy.recordWindow(of: Int32(millisecond), open: 1, limit: 1, at: now)
        }
        #expect(interval == automatic)
    }

    @Test("a device that sends a few messages in quick succession keeps the automatic interval")
    func shortSeries() {
        var fleet = Fleet()
        let interval = fleet.run { policy, millisecond, now in
            guard millisecond % 100 < 10 else { return }
            policy.recordPublishes(1, from: 5_000, isWritten: false, at: now)
        }
        #expect((automatic * 0.95...automatic).contains(interval))
    }

    @Test("a publish to a clean session ends the automatic interval on all workers for a while")
    func cleanSession() {
        var first = Fleet()
        var second = Fleet(load: first.load)
        let interval = first.run(milliseconds: 500) { policy, millisecond, now in
            if millisecond == 10 {
                policy.recordPublishes(1, from: 7, isWritten: true, at: now)
            }
        }
        #expect(interval == .zero)
        #expect(second.run(milliseconds: 500) == .zero)
        #expect(first.isPaced(1) && second.isPaced(1))
        #expect(second.run(milliseconds: 250) == automatic)
        #expect(!second.isPaced(1))
    }

    @Test("a hold lasts twice as long as the signs have come, and starts anew after a pause")
    func hold() {
        var hold = GrowingHold()
        let lengths = [1_000, 1_600, 3_000, 7_500, 18_000, 40_000].map {
            let now = Instant.zero + .milliseconds($0)
            hold.recordSign(at: now)
            return hold.end - now
        }
        #expect(lengths == [500, 1_200, 4_000, 10_000, 10_000, 500].map { .milliseconds($0) })
    }

    @Test("messages for clean sessions count for pacing if they are stored too")
    func storedAndWritten() {
        let isPaced = [false, true].map { isStored in
            var fleet = Fleet()
            _ = fleet.run(perSecond: 0) { policy, millisecond, now in
                policy.recordRead(from: Int32(millisecond))
                if isStored { _ = policy.recordWrite(of: Int32(millisecond), at: now) }
                policy.recordPublishes(1, from: Int32(millisecond), isWritten: true, at: now)
            }
            return fleet.isPaced(1)
        }
        #expect(isPaced == [false, true])
    }

    @Test("beside a clean session, a publisher that awaits each PUBACK is rarely paced")
    func pacedLockStep() {
        var fleet = Fleet()
        var (slowed, fleetFree) = (0, 0)
        _ = fleet.run(milliseconds: 20_000) { policy, millisecond, now in
            policy.recordPublishes(1, from: 7, isWritten: true, at: now)
            if policy.recordWrite(of: 1, at: now) == .zero { fleetFree += 1 }
            let isPaced = policy.recordWrite(of: 5_000, at: now) != .zero
            if isPaced { slowed += 1 }
            guard !isPaced || millisecond % 4 == 0 else { return }
            policy.recordPublishes(1, from: 5_000, isWritten: false, at: now)
        }
        #expect((1...600).contains(slowed))
        #expect(fleetFree <= 250)
    }

    @Test("a burst costs a backend's commands their interval for about a second")
    func burst() {
        var fleet = Fleet()
        var delayed = 0
        _ = fleet.run(perSecond: 0, milliseconds: 5_000) { policy, millisecond, now in
            policy.recordRead(from: Int32(millisecond))
            if policy.interval > .zero { delayed += 1 }
            let count = (2_001...2_200).contains(millisecond) ? 50 : 3
            policy.recordPublishes(count, from: 5_000, isWritten: false, at: now)
        }
        #expect(delayed >= 3_500)
    }

    @Test("a connection's first messages are not paced")
    func newConnection() {
        var fleet = Fleet()
        _ = fleet.run { policy, _, now in
            policy.recordPublishes(1, from: 7, isWritten: true, at: now)
        }
        fleet.policy.recordConnect(of: 5_000, at: fleet.now)
        #expect(!fleet.isPaced(5_000))
        _ = fleet.run(milliseconds: 21)
        #expect(fleet.isPaced(5_000))
    }

    @Test("pings start the interval while they far outnumber other reads", arguments: [100, 300])
    func pings(publishesPerSecond: Int) {
        var fleet = Fleet()
        let interval = fleet.run(perSecond: publishesPerSecond) { policy, millisecond, _ in
            for _ in 0..<3 {
                policy.recordRead(from: Int32(millisecond))
                policy.recordPing()
            }
        }
        #expect(interval == (publishesPerSecond == 100 ? automatic : .zero))
    }

    @Test("commands that nobody awaits wait only beside a crowd", arguments: [20, 3_000])
    func unawaited(devices: Int32) {
        var fleet = Fleet()
        _ = fleet.run(perSecond: 200, devices: devices)
        #expect((fleet.policy.unawaitedDeadline(at: fleet.now) > fleet.now) == (devices > 20))
    }

    @Test("a client that awaits ten PUBACKs and then works ends the automatic interval")
    func awaitedBursts() {
        var fleet = Fleet()
        #expect(fleet.run() == automatic)
        let interval = fleet.run(milliseconds: 500) { policy, millisecond, now in
            guard millisecond % 45 < 20, millisecond % 45 % 2 == 0 else { return }
            policy.recordPublishes(1, from: 5_000, isWritten: false, at: now)
        }
        #expect(interval == .zero)
    }

    @Test("a new publisher is not compared with an earlier session that had its index")
    func reusedIndex() {
        var fleet = Fleet()
        func publish(_ policy: inout WakeUpPolicy, _ millisecond: Int, _ now: Instant) {
            guard millisecond % 2 == 0 else { return }
            policy.recordPublishes(1, from: 5_000, isWritten: false, at: now)
        }
        _ = fleet.run(perSecond: 0, other: publish)
        #expect(fleet.run(other: publish) > .zero)
        fleet.policy.recordClose(of: 5_000, at: fleet.now)
        #expect(fleet.run(milliseconds: 500, other: publish) == .zero)
    }

    @Test("only brief connections in quick succession end the interval", arguments: [5, 30])
    func briefConnections(lifetime: Int) {
        var fleet = Fleet()
        let interval = fleet.run { policy, millisecond, now in
            if millisecond % 10 == 0 { policy.recordConnect(of: Int32(millisecond / 10), at: now) }
            guard millisecond > lifetime, (millisecond - lifetime) % 10 == 0 else { return }
            policy.recordClose(of: Int32((millisecond - lifetime) / 10), at: now)
        }
        #expect(interval == (lifetime == 5 ? .zero : automatic))
    }

    @Test("workers gather by the rate and the clients of their whole node", arguments: [2, 8])
    func nodeRate(workers: Int) {
        let load = NodeLoad()
        var policies = (0..<workers).map { _ in WakeUpPolicy(.init(isAutomatic: true)) }
        for millisecond in 1..<2_000 {
            let now = Instant(nanoseconds: UInt64(millisecond) * 1_000_000)
            for worker in policies.indices {
                // Each worker has 150 publishes a second, from 16 clients.
                if millisecond % 20 < 3 {
                    let client = Int32((millisecond / 20 * 3 + millisecond % 20) % 16)
                    policies[worker].recordRead(from: client)
                    policies[worker].recordPublishes(1, from: client, isWritten: false, at: now)
                }
                if policies[worker].isReviewDue(at: now, load) {
                    policies[worker].review(at: now, load)
                }
            }
        }
        #expect(policies.allSatisfy { $0.interval == (workers == 8 ? automatic : .zero) })
    }

    @Test("a node that gathers tells its peers")
    func notice() {
        var fleet = Fleet()
        fleet.hasPeers = true
        #expect(fleet.run(perSecond: 600) == automatic && fleet.notices == [.gathers])
    }

    @Test("a client that awaits each PUBACK on another node ends the interval")
    func limitedPublisherOnPeer() {
        var (busy, quiet) = (Fleet(), Fleet())
        (busy.hasPeers, quiet.hasPeers) = (true, true)
        #expect(busy.run() == automatic)
        #expect(quiet.policy.receive(.gathers, at: quiet.now, quiet.load) == nil)
        _ = quiet.idle(for: .zero)
        _ = quiet.run(perSecond: 0, milliseconds: 100) { policy, _, now in
            policy.recordPublishes(1, from: 7, isWritten: false, at: now)
        }
        #expect(quiet.notices == [.needsLowLatency])
        _ = busy.policy.receive(.needsLowLatency, at: busy.now, busy.load)
        #expect(busy.run(milliseconds: 400) == .zero)
        #expect(busy.run() == automatic)
    }

    @Test("a node that must not gather objects to a peer that does")
    func objection() {
        let responses = [Duration.zero, .milliseconds(2)].map {
            var policy = WakeUpPolicy(.init(interval: $0))
            return policy.receive(.gathers, at: .zero, NodeLoad())
        }
        #expect(responses == [.needsLowLatency, nil])
    }

    @Test("a configured interval holds for any crowd, and not for a few clients")
    func configured() {
        var fleet = Fleet(WakeUpOptions(interval: .milliseconds(2)))
        #expect(fleet.run(devices: 20) == .zero)
        let interval = fleet.run(perSecond: 200) { policy, _, now in
            policy.recordPublishes(1, from: 5_000, isWritten: true, at: now)
        }
        #expect(interval == .milliseconds(2))
    }

    @Test("without an option there is no interval")
    func off() {
        var fleet = Fleet(WakeUpOptions())
        #expect(fleet.run() == .zero)
        #expect(!fleet.isPaced(1) && fleet.policy.unawaitedDeadline(at: fleet.now) == .zero)
    }
}
