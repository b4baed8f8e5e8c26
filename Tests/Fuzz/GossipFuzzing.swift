import Base
import Cluster

/// Fuzzes gossip messages. For any input, the state machine stays within its limits, keeps running,
/// and still responds to a valid ping.
enum GossipFuzzing {
    static var target: FuzzTarget {
        FuzzTarget(
            name: "gossip", what: "datagrams and state exchanges between nodes", corpus: corpus,
            run: run)
    }

    private static let now = Instant(nanoseconds: 1_000_000_000)
    private static let wallTime = WallTime(milliseconds: 1_750_000_000_000)

    private static func machine(_ node: UInt64) -> MembershipMachine {
        let address = MemberAddress(IPAddress(v4: 0x0A00_0000 + UInt32(node)), port: 7946)
        let options = MembershipOptions(
            node: NodeID(node), epoch: LivenessEpoch(1), address: address)
        var machine = MembershipMachine(options: options, now: now, seed: node)
        _ = machine.setMetadataEntry("mqtt", [1, 2, 3, 4], wallTime)
        return machine
    }

    /// All messages that two nodes exchange while one joins the other and then leaves.
    private static let corpus: [[UInt8]] = {
        var messages: [[UInt8]] = []
        var (one, other) = (machine(1), machine(2))
        let open = one.openExchange()
        messages.append(open)
        var step = open.withRawSpan {
            other.receiveExchange($0, from: one.address, isInitiator: false, now, wallTime)
        }
        if case .response(let response, _) = step {
            messages.append(response)
            step = response.withRawSpan {
                one.receiveExchange($0, from: other.address, isInitiator: true, now, wallTime)
            }
        }
        if case .response(let rest, _) = step { messages.append(rest) }
        for round in 1...40 {
            if round == 20 { _ = one.setMetadataEntry("load", [9], wallTime) }
            if round == 30 { one.leave(at: now + .milliseconds(3_000)) }
            one.tick(now + .milliseconds(100 * Int64(round)))
            for case .send(let bytes, _) in one.takeActions() { messages.append(bytes) }
        }
        return messages
    }()

    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        var machine = machine(3)
        let from = MemberAddress(IPAddress(v4: 0x0A00_0001), port: 7946)
        input.withRawSpan { machine.receive($0, from: from, now, wallTime) }
        for isInitiator in [false, true] {
            _ = input.withRawSpan {
                machine.receiveExchange($0, from: from, isInitiator: isInitiator, now, wallTime)
            }
        }
        var time = now
        for _ in 0..<5 {
            time = time + .milliseconds(Int64(100 + random.below(2) * 10_000))
            machine.tick(time)
        }
        for case .send(let bytes, _) in machine.takeActions()
        where bytes.count > MembershipLimits.messageBytesMax {
            return "a datagram of \(bytes.count) bytes"
        }
        if machine.members.count > 1 + input.count { return "more members than bytes" }
        return responses(&machine, time)
    }

    private static func responses(_ machine: inout MembershipMachine, _ now: Instant) -> String? {
        // The input claimed that a newer process has this node's ID, so this node must stay silent.
        if !machine.isGossiping { return nil }
        var ping = ByteWriter()
        GossipHead(
            format: 1, versions: .current, kind: .ping, cluster: machine.cluster, node: NodeID(4),
            epoch: LivenessEpoch(1), number: 1
        ).encode(into: &ping)
        ping.append(bigEndian: machine.node.rawValue)
        let from = MemberAddress(IPAddress(v4: 0x0A00_0004), port: 7946)
        ping.withSpan { machine.receive($0, from: from, now, wallTime) }
        let isAnswered = machine.takeActions().contains { action in
            if case .send(_, let address) = action { address == from } else { false }
        }
        return isAnswered ? nil : "a valid ping no longer gets a response"
    }
}
