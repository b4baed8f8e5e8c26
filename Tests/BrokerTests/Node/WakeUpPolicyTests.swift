import Base
import Broker
import Testing

struct WakeUpPolicyTests {
    /// One worker, which 3,000 devices publish to in turn.
    private struct Fleet {
        var policy: WakeUpPolicy
        let load: NodeLoad
        private var now = Instant(nanoseconds: 1_000_000_000)
        private var next: Int32 = 0

        init(_ options: WakeUpOptions = .init(isAutomatic: true), load: NodeLoad = NodeLoad()) {
            policy = WakeUpPolicy(options)
            self.load = load
            policy.review(at: now, load)
        }

        /// Returns the interval after a second. `other` adds input in each millisecond.
        mutating func run(
            perSecond: Int = 3_000, devices: Int32 = 3_000,
            other: (inout WakeUpPolicy, _ millisecond: Int, Instant) -> Void = { _, _, _ in }
        ) -> Duration {
            for millisecond in 1...1_000 {
                now = now + .milliseconds(1)
                let due = millisecond * perSecond / 1_000 - (millisecond - 1) * perSecond / 1_000
                // The order within a turn varies, as it does on real sockets.
                if millisecond % 3 == 0 { other(&policy, millisecond, now) }
                for _ in 0..<due {
                    next = (next + 1) % devices
                    policy.recordRead(from: next)
                    policy.recordPublishes(from: next, isDirect: false, at: now)
                }
                if millisecond % 3 != 0 { other(&policy, millisecond, now) }
                if millisecond % 250 == 0 { policy.review(at: now, load) }
            }
            return policy.interval
        }

        mutating func idle(for time: Duration) -> Duration {
            now = now + time
            policy.review(at: now, load)
            return policy.interval
        }
    }

    private let automatic = WakeUpPolicy.automaticInterval

    @Test("the automatic interval needs a fleet with one publish per interval")
    func rate() {
        var fleet = Fleet()
        #expect(fleet.run(perSecond: 900) == .zero)
        #expect(fleet.run(perSecond: 1_000) == automatic)
        #expect(fleet.idle(for: .seconds(1)) == .zero)
    }

    @Test("a client that awaits each PUBACK within a fleet ends the automatic interval")
    func quickPublisher() {
        var fleet = Fleet()
        #expect(fleet.run() == automatic)
        let interval = fleet.run { policy, _, now in
            policy.recordPublishes(from: 5_000, isDirect: false, at: now)
        }
        #expect(interval == .zero)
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
            policy.recordPublishes(from: 5_000, isDirect: false, at: now)
        }
        #expect(interval == automatic)
    }

    @Test("a publish to a clean session ends the automatic interval on all workers for a while")
    func cleanSession() {
        var first = Fleet()
        var second = Fleet(load: first.load)
        let interval = first.run { policy, millisecond, now in
            if millisecond == 10 { policy.recordPublishes(from: 7, isDirect: true, at: now) }
        }
        #expect(interval == .zero)
        #expect(second.run() == .zero)
        _ = second.idle(for: WakeUpPolicy.holdTime)
        #expect(second.run() == automatic)
    }

    @Test("a configured interval holds for any crowd, and not for a few clients")
    func configured() {
        var fleet = Fleet(WakeUpOptions(interval: .milliseconds(2)))
        #expect(fleet.run(devices: 20) == .zero)
        let interval = fleet.run(perSecond: 200) { policy, _, now in
            policy.recordPublishes(from: 5_000, isDirect: true, at: now)
        }
        #expect(interval == .milliseconds(2))
    }

    @Test("without an option there is no interval")
    func off() {
        var fleet = Fleet(WakeUpOptions())
        #expect(fleet.run() == .zero)
    }
}
