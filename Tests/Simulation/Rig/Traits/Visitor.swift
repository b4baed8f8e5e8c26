import Base
import Policy

/// A subscriber of `#` in a workload's tenant. Unless it is quick, it has a small Receive Maximum,
/// and now and then stalls or sleeps, so that messages wait while the policy changes.
final class Visitor {
    static let userPrefix = "guest-"
    /// With `smallPackets`. Every message without padding fits, with stamps and a position.
    static let packetSizeMax: UInt32 = 320
    /// Longer than the expiry of a visitor's message.
    private static let pauseMax = 3_000
    /// The mean time between two pauses or reconnects.
    private static let quietTime = 1_200

    /// The trait that has added it.
    let kind: Trait
    private let world: World
    private let steady: SteadyClient
    private let isQuick: Bool
    private var sleepsUntil = 0
    private var stallsUntil = 0
    private var changesAt = 0

    /// Visitors of one kind have different users, so that a rule or ban can concern one of them.
    init(_ world: World, in workload: WorkloadKind, _ kind: Trait, number: Int) {
        let traits = world.scenario.traits(of: workload)
        let filters: [Trait: String] = [
            .cleanMembers: "$share/clean/#", .storedMembers: "$share/stored/#",
            .orderedMembers: "$oshare/ordered/#",
            .replays: "$replay/\(Visitors.streamName)/earliest/+/#",
        ]
        let isMixed = kind == .orderedMembers || kind == .replays
        (self.world, self.kind, isQuick) = (world, kind, traits.contains(.quick))
        steady = SteadyClient(
            world.rig, in: workload.tenant, "\(kind)-\(number)", .subscriber(filters[kind] ?? "#"),
            isStored: isMixed ? number == 0 : kind == .storedReader || kind == .storedMembers)
        client.role = .visitor
        client.user = Self.userPrefix + "\(number)"
        client.defersAcknowledgements = true
        if traits.contains(.smallPackets) { actor.packetSizeMax = Self.packetSizeMax }
        if !isQuick { actor.receiveMaximum = world.random.pick([2, 8, .max]) }
    }

    var actor: SimulatedActor { steady.actor }
    var client: RigClient { steady.client }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        guard world.now >= sleepsUntil || !world.isLoaded else { return }
        steady.act(&random, &journal)
        if world.now >= stallsUntil || !world.isLoaded { client.sendDeferred() }
        guard world.isLoaded, actor.isSettled, world.now >= changesAt else { return }
        let pause = isQuick ? 0 : random.below(random.pick([100, Self.pauseMax]))
        let isFirst = changesAt == 0
        changesAt = world.now + pause + random.below(2 * Self.quietTime)
        if isFirst { return }
        if random.chance(percent: 50) { return stallsUntil = world.now + pause }
        actor.cut()
        sleepsUntil = world.now + pause
    }
}
