import Policy

/// Checks that no customer of a `PlatformWorkload` waits for another one:
/// - While no node has a fault, its publishes are acknowledged promptly.
/// - While the destination works too, its messages keep arriving. A lost wake-up costs a second.
/// - Only a few batches of a flood pass its waiting message, also after an outage. That bounds how
///   far a partition reads ahead.
struct FairnessChecker {
    /// Outlasts a change of leader, which waits for the old leader's leases.
    private static let acknowledgementTime = 3_000
    private static let silenceMax = 5_000
    /// The time within which a partition learns of a message without a wake-up.
    private static let discoveryTime = 1_500
    /// Four batches that were read ahead and one rotation, and as many again while the read of the
    /// waiting message is under way, twice over. A flood is several times as long.
    private static let passingBatchesMax = 24

    private let world: World
    /// Until then, the sink has a reason to be late.
    var excusedUntil = 0
    private var servedAt: [TenantName: Int] = [:]
    /// By partition, when each message of the flood has arrived.
    private var floodArrivals: [Int: [Int]] = [:]
    /// By partition, when the latest arrival of another customer was sent.
    private var otherSentAt: [Int: Int] = [:]

    init(_ world: World) { self.world = world }

    /// Call it with the first copy of each message.
    mutating func record(
        _ message: PlatformLedger.Message, partition: Int?, _ journal: inout Journal
    ) {
        let before = servedAt.updateValue(world.now, forKey: message.tenant) ?? 0
        guard let partition, world.scenario.has(.floodSink), let answered = message.acknowledgedAt
        else { return }
        guard message.tenant != PlatformWorkload.flooder else {
            if answered < otherSentAt[partition] ?? 0 { world.reach(.floodOvertaken) }
            return floodArrivals[partition, default: []].append(world.now)
        }
        otherSentAt[partition] = message.sentAt
        let since = max(answered + Self.discoveryTime, before)
        let passed = floodArrivals[partition, default: []].count { $0 > since }
        if passed > Self.passingBatchesMax * PlatformWorkload.floodBatch, isSteady(since: answered)
        {
            journal.fail("\(passed) messages of the flood passed one of \(message.tenant)")
        }
    }

    /// Whether every range has answered promptly, and no search has held messages back.
    private func isSteady(since time: Int) -> Bool {
        !world.isDisturbed(since: time) && !world.isAffected(by: .rangeChanges, since: time)
            && !world.scenario.has(.customerPoisonPercent)
    }

    func check(_ customer: Customer, _ journal: inout Journal) {
        guard let since = customer.waitingSince, world.now > since + Self.acknowledgementTime,
            !world.isDisturbed(since: since)
        else { return }
        if customer.tenant == PlatformWorkload.flooder, world.scenario.has(.shortTenantQueues) {
            return
        }
        journal.fail("the publish of \(customer.tenant) at \(since) is not acknowledged")
    }

    /// The search for a failing message may pause its whole partition.
    func check(waiting: [PlatformLedger.Message], _ journal: inout Journal) {
        guard !world.scenario.has(.customerPoisonPercent), excusedUntil < world.now else { return }
        for message in waiting {
            let since = max(
                message.acknowledgedAt ?? 0, servedAt[message.tenant] ?? 0, excusedUntil)
            guard world.now > since + Self.silenceMax,
                !world.isDisturbed(since: world.now - Self.silenceMax)
            else { continue }
            return journal.fail("nothing of \(message.tenant) has come since \(since)")
        }
    }
}
