import Base

/// Probing: one direct probe per interval, and indirect probes on behalf of other nodes.
extension MembershipMachine {
    /// An indirect probe that this node performs for another node.
    struct Relay {
        var number: UInt32
        var target: NodeID
        var origin: MemberAddress
        var originNode: NodeID
        var originNumber: UInt32
        /// When to send a nack to the origin if the target has not responded. Nil once it was sent.
        var nackAt: Instant?
        var endAt: Instant
    }

    mutating func advanceProbe(_ now: Instant) {
        if let current = probe {
            if now >= current.endAt {
                endProbe(current, now)
            } else if now >= current.askAt, !current.hasAsked {
                startIndirectProbes(current)
            }
        }
        guard probe == nil, now >= nextProbe, let node = ring.next(&random),
            let record = table.find(node)
        else { return }
        number &+= 1
        counters.probes += 1
        let end = now + health.stretched(options.probeInterval)
        probe = Probe(
            number: number, node: node, askAt: now + health.stretched(options.probeTimeout),
            endAt: end)
        nextProbe = end
        ping(record.memberUpdate, number)
    }

    mutating func ping(_ target: MemberUpdate, _ number: UInt32) {
        send(.ping, number, to: target.address, target.node) {
            $0.append(bigEndian: target.node.rawValue)
        }
    }

    private mutating func startIndirectProbes(_ current: Probe) {
        guard let target = table.find(current.node)?.memberUpdate else { return }
        let own = own.node
        let helpers = table.pick(options.indirectProbes, &random) {
            $0.node != own && $0.node != target.node && $0.state == .alive
        }
        for helper in helpers {
            send(.pingRequest, current.number, to: helper.memberUpdate.address, helper.node) {
                $0.append(bigEndian: target.node.rawValue)
                target.address.encode(into: &$0)
            }
        }
        probe?.hasAsked = true
        probe?.helpers = helpers.count
        probe?.silentHelpers = helpers.count
    }

    /// Handles a probe that got no ack. Nacks from indirect probers show that this node is healthy.
    /// If they are silent too, this node may be the one that is partitioned.
    private mutating func endProbe(_ failed: Probe, _ now: Instant) {
        probe = nil
        counters.probesFailed += 1
        health.worsen(by: failed.helpers > 0 ? failed.silentHelpers : 1)
        guard let index = table.index(of: failed.node), table[index].state.isPresent else { return }
        var memberUpdate = table[index].memberUpdate
        memberUpdate.state = .suspect
        memberUpdate.accuser = own.node
        accuse(memberUpdate, index, now)
    }

    // MARK: Received probe messages

    /// Handles an ack for `node`, sent either by that node or by an indirect prober.
    mutating func acked(_ head: GossipHead, about node: NodeID) {
        if let current = probe, current.number == head.number, current.node == node {
            probe = nil
            health.improve()
        } else if let position = relays.firstIndex(where: {
            $0.number == head.number && $0.target == node && node == head.node
        }) {
            let relay = relays.remove(at: position)
            forward(.ack, relay)
        }
    }

    /// Sends the result of an indirect probe to its origin, with the origin's sequence number.
    private mutating func forward(_ kind: GossipKind, _ relay: Relay) {
        send(kind, relay.originNumber, to: relay.origin, relay.originNode) {
            $0.append(bigEndian: relay.target.rawValue)
        }
    }

    mutating func nacked(_ head: GossipHead) {
        guard probe?.number == head.number, let silent = probe?.silentHelpers, silent > 0 else {
            return
        }
        probe?.silentHelpers = silent - 1
    }

    mutating func relay(
        _ head: GossipHead, from origin: MemberAddress, target: NodeID, at address: MemberAddress,
        _ now: Instant
    ) {
        guard relays.count < MembershipLimits.relaysMax, address.isReachable else { return }
        number &+= 1
        relays.append(
            Relay(
                number: number, target: target, origin: origin, originNode: head.node,
                originNumber: head.number, nackAt: now + options.probeTimeout * 4 / 5,
                endAt: now + options.probeInterval))
        let known = table.find(target)?.memberUpdate
        send(.ping, number, to: address, known?.node) { $0.append(bigEndian: target.rawValue) }
    }

    mutating func advanceRelays(_ now: Instant) {
        guard !relays.isEmpty else { return }
        relays.removeAll { now >= $0.endAt }
        for index in relays.indices {
            guard let time = relays[index].nackAt, now >= time else { continue }
            relays[index].nackAt = nil
            forward(.nack, relays[index])
        }
    }
}
