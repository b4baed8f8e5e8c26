import Base

/// A persistent subscriber that is usually quick, and now and then acknowledges late, in batches or
/// not at all. It may also reconnect, and leave its group for a while.
final class FickleSubscriber {
    private enum Pace {
        case quick
        /// It acknowledges one message, or all, in one step of so many.
        case late(Int)
        case batches(Int)
        case silent
    }

    /// Longer than any publish may wait for a silent subscriber.
    private static let silenceMax = 1_500

    private let world: World
    private let steady: SteadyClient
    private let mayUnsubscribe: Bool
    private var pace = Pace.quick
    private var paceEndsAt = 0
    /// When it subscribes again. Nil unless it has unsubscribed.
    private var returnsAt: Int?
    /// The open SUBSCRIBE of such a return, and its connection.
    private var request: (packetID: UInt16, connection: Int)?
    /// When it has unsubscribed or was without a connection.
    private(set) var departures: [Int] = []

    init(_ world: World, _ name: String, filter: String, mayUnsubscribe: Bool = false) {
        self.world = world
        self.mayUnsubscribe = mayUnsubscribe
        steady = SteadyClient(
            world.rig, in: WorkloadKind.direct.tenant, name, .subscriber(filter), isStored: true)
        actor.retainHandling = .doNotSend
        if world.scenario.has(.memberWindow) {
            actor.receiveMaximum = UInt16(world.scenario[.memberWindow])
        }
    }

    var actor: SimulatedActor { steady.actor }
    var client: RigClient { steady.client }
    var isSettled: Bool { actor.isSettled && returnsAt == nil && client.deferredCount == 0 }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        choosePace(&random)
        // So it has seen all that is in flight before it acknowledges any.
        client.defersAcknowledgements = true
        steady.act(&random, &journal)
        if client.deferredCount > actor.receiveMaximum {
            journal.failRegardless("\(client.clientID) has more than its Receive Maximum in flight")
        }
        if !client.isConnected || returnsAt != nil { departures.append(world.now) }
        if world.isLoaded, actor.isSettled, random.below(1_000) < world.scenario[.reconnectPerMille]
        {
            departures.append(world.now)
            return random.chance(percent: 50)
                ? actor.cut() : actor.takeOver(world.rig.anyWorker(of: nil, &random))
        }
        switch pace {
        case .quick: client.sendDeferred()
        case .late(let steps): if random.below(steps) == 0 { client.sendDeferred(1) }
        case .batches(let steps): if random.below(steps) == 0 { client.sendDeferred() }
        case .silent: break
        }
        if mayUnsubscribe, actor.isSettled { leaveOrReturn(&random) }
    }

    private func choosePace(_ random: inout SeededRandom) {
        guard world.now >= paceEndsAt || !world.isLoaded else { return }
        pace = .quick
        guard world.isLoaded, random.below(1_000) < world.scenario[.slowPerMille] else { return }
        pace = random.pick([.late(3), .late(20), .batches(10), .batches(60), .silent])
        paceEndsAt = world.now + (random.chance(percent: 10) ? Self.silenceMax : random.below(150))
    }

    private func leaveOrReturn(_ random: inout SeededRandom) {
        guard let time = returnsAt else {
            guard world.isLoaded, random.below(400) == 0 else { return }
            departures.append(world.now)
            returnsAt = world.now + random.below(200)
            _ = client.unsubscribe([actor.filter])
            return
        }
        guard world.now >= time else { return }
        if let (packetID, connection) = request, connection == client.connectionCount {
            guard let codes = client.responses[packetID] else { return }
            request = nil
            if codes.allSatisfy({ !$0.isFailure }) { returnsAt = nil }
        } else {
            request = (
                client.subscribe([actor.filter], retainHandling: .doNotSend), client.connectionCount
            )
        }
    }
}
