import Base
import Broker
import Policy
import Simulation
import Testing

@Suite("Persistent members of an ordered group")
struct ReplacedMemberTests {
    private static let policies = ["isolate", "dropOldest", "disconnect"]

    @Test("a stuck member holds up no other member's publishers", arguments: policies)
    func stuckMember(policy: String) throws {
        let rig = try SettingRig(["SlowConsumerPolicy": policy, "SessionInboxSize": "16"]) {
            $0.versions = [.supported]
        }
        let members = ["stuck", "healthy"].map { rig.connect($0, expiry: 600) }
        for member in members { #expect(rig.subscribe(member, "$oshare/g/q") == "0x2") }
        members[0].acknowledges = false
        let publishers = (0..<12).map { rig.connect("\($0)") }
        for round in 0..<16 {
            for publisher in publishers { publisher.publish("q", "\(round)", qos: .atLeastOnce) }
            rig.pass(10)
        }
        let counts = (0..<16).map { round in members[1].payloads.count { $0 == "\(round)" } }
        #expect(counts[0] > 0 && counts.allSatisfy { $0 == counts[0] })
    }

    @Test(
        "the messages of an expired member go to its successor, in order",
        arguments: policies, [2, 400])
    func expiredMember(policy: String, rounds: Int) throws {
        let rig = try SettingRig(["SlowConsumerPolicy": policy]) { $0.versions = [.supported] }
        let old = rig.connect("old", expiry: 60)
        let new = rig.connect("new", expiry: 600)
        for member in [old, new] { #expect(rig.subscribe(member, "$oshare/g/q") == "0x2") }
        #expect(rig.subscribe(old, "own") == "0x2")
        rig.end(old)
        let publishers = (0..<8).map { rig.connect("\($0)") }
        #expect(rig.publish(publishers[0], "own", "private") == "0x0")
        for round in 0..<rounds {
            for one in publishers {
                one.publish("q", "\(one.clientID) \(round)", qos: .atLeastOnce)
            }
            rig.pass(10)
        }
        #expect(new.payloads.count < 8 * rounds)
        rig.pass(62_000)
        for publisher in publishers {
            #expect(
                new.payloads.filter { $0.hasPrefix(publisher.clientID + " ") }
                    == (0..<rounds).map { "\(publisher.clientID) \($0)" })
        }
        #expect(new.payloads.count == 8 * rounds)
        #expect(rig.drops(.sessionClosed) == 1)
    }

    @Test(
        "publishers that go on stay behind the backlog that their member hands over",
        arguments: ["expires", "restarts", "leaves"], [0, 600] as [UInt32])
    func livePublishers(end: String, successorExpiry: UInt32) throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let old = rig.connect("old", expiry: 2)
        var members = [rig.connect("new", to: 1, expiry: successorExpiry)]
        for member in [old] + members { #expect(rig.subscribe(member, "$oshare/g/q") == "0x2") }
        old.acknowledges = false
        let publishers = (0..<9).map { rig.connect("\($0)", to: $0 % 3) }
        var rounds = 0
        func publish(rounds count: Int) {
            for _ in 0..<count {
                for one in publishers {
                    one.publish("q", "\(one.clientID) \(rounds)", qos: .atLeastOnce)
                }
                rounds += 1
                rig.pass(2)
            }
        }
        publish(rounds: 600)
        rig.end(old)
        if end != "expires" { members.append(rig.connect("old")) }
        if end == "restarts" {
            members[1] = rig.connect("old", expiry: 600)
            #expect(rig.subscribe(members[1], "$oshare/g/q") == "0x2")
        }
        publish(rounds: 2_500)
        rig.pass(2_000)
        #expect(Set(members.flatMap(\.payloads)).count == publishers.count * rounds)
        for member in members {
            for publisher in publishers {
                let numbers = member.payloads.map { $0.split(separator: " ") }
                    .filter { $0[0] == publisher.clientID }.compactMap { Int($0[1]) }
                #expect(
                    numbers == numbers.sorted(), "\(member.clientID) from \(publisher.clientID)")
            }
        }
        // The ended member's route is gone, and the publishers have left the group's queue.
        let leased = { rig.rig.rigWorkers.reduce(0) { $0 + $1.worker.metrics[.groupPushes] } }
        let before = leased()
        publish(rounds: 10)
        #expect(leased() == before)
    }

    @Test("QoS 2 from persistent sessions keeps its order when its member expires")
    func outboxes() throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let old = rig.connect("old", expiry: 4)
        let members = ["a", "b"].map { rig.connect($0, expiry: 600) }
        for member in [old] + members { #expect(rig.subscribe(member, "$oshare/g/q") == "0x2") }
        rig.end(old)
        let publishers = (0..<12).map { rig.connect("\($0)", expiry: 600) }
        let rounds = 300
        var arrivals: [String] = []
        var counts = [0, 0]
        for round in 0..<rounds + 100 {
            for one in publishers where round < rounds {
                one.publish("q", "\(one.clientID) \(round)", qos: .exactlyOnce)
            }
            for _ in 0..<20 {
                rig.pass(1)
                for (at, member) in members.enumerated() {
                    arrivals += member.payloads[counts[at]...]
                    counts[at] = member.payloads.count
                }
            }
        }
        for one in publishers {
            let own = arrivals.filter { $0.hasPrefix(one.clientID + " ") }
            #expect(own == (0..<rounds).map { "\(one.clientID) \($0)" })
        }
    }

    @Test("a client that subscribes again gets its route back from a stalled hand-over")
    func stalledHandOver() throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        for member in ["old", "stalled"].map({ rig.connect($0, expiry: 600) }) {
            #expect(rig.subscribe(member, "$oshare/g/q") == "0x2")
            member.acknowledges = false
        }
        let publishers = (0..<12).map { rig.connect("\($0)") }
        for publisher in publishers { #expect(rig.publish(publisher, "q") == "0x0") }
        let new = rig.connect("old", expiry: 600) { $0.cleanStart = true }
        rig.pass(500)
        #expect(rig.subscribe(new, "$oshare/g/q") == "0x2")
        rig.pass(5_000)
        for publisher in publishers { _ = rig.publish(publisher, "q", "live", qos: .atMostOnce) }
        rig.pass(100)
        #expect(new.payloads.contains("live"))
    }

    @Test("QoS 0 goes to another member during a hand-over")
    func unstoredMessages() throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let members = ["old", "new"].map { rig.connect($0, expiry: 600) }
        for member in members {
            #expect(rig.subscribe(member, "$oshare/g/q") == "0x2")
            member.acknowledges = false
        }
        let publishers = (0..<12).map { rig.connect("\($0)") }
        for publisher in publishers { #expect(rig.publish(publisher, "q") == "0x0") }
        rig.connect("old")
        rig.pass(500)
        for publisher in publishers { _ = rig.publish(publisher, "q", "live", qos: .atMostOnce) }
        #expect(members[1].payloads.count { $0 == "live" } == publishers.count)
    }

    @Test("a backlog keeps its order although the group's queue is full")
    func fullGroup() throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let old = rig.connect("old", expiry: 20)
        #expect(rig.subscribe(old, "$oshare/g/q") == "0x2")
        rig.end(old)
        let publisher = rig.connect("publisher")
        let payloads = (0..<300).map { "\($0)" }
        for payload in payloads { #expect(rig.publish(publisher, "q", payload) == "0x0") }
        try rig.set(["SessionInboxSize": "8"])
        let new = rig.connect("new", expiry: 600)
        #expect(rig.subscribe(new, "$oshare/g/q") == "0x2")
        rig.settle(120_000) { new.payloads.count == payloads.count }
        #expect(new.payloads == payloads)
    }

    @Test("a clean start returns what the member has not acknowledged")
    func cleanStart() throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let old = rig.connect("old", expiry: 600)
        #expect(rig.subscribe(old, "$oshare/g/q") == "0x2")
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "q", "acknowledged") == "0x0")
        old.acknowledges = false
        #expect(rig.publish(publisher, "q", "open") == "0x0")
        let new = rig.connect("new", expiry: 600)
        #expect(rig.subscribe(new, "$oshare/g/q") == "0x2")
        _ = rig.connect("old")
        rig.pass(1_000)
        #expect(new.payloads == ["open"])
    }

    @Test("the only member gets none of its backlog after a clean start", arguments: [300, 3_000])
    func cleanStartOfOnlyMember(count: Int) throws {
        let rig = try SettingRig { $0.versions = [.supported] }
        let old = rig.connect("only", expiry: 600)
        #expect(rig.subscribe(old, "$oshare/g/q") == "0x2")
        rig.end(old)
        let publisher = rig.connect("publisher")
        for number in 0..<count {
            publisher.publish("q", "\(number)", qos: .atLeastOnce)
            if number % 100 == 99 { rig.pass(10) }
        }
        let new = rig.connect("only")
        #expect(rig.subscribe(new, "$oshare/g/q") == "0x2")
        #expect(rig.publish(publisher, "q", "new") == "0x0")
        rig.pass(2_000)
        #expect(new.payloads == ["new"])
        #expect(rig.drops(.sessionClosed) + rig.drops(.groupUnavailable) == count)
    }
}
