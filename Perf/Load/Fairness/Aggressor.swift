import Base
import Glibc

/// The MQTT clients of the noisy tenant in a fairness run. Confined to the main thread.
///
/// The broker may refuse or disconnect these clients during a noisy phase. That is no error: they
/// connect again.
final class Aggressor {
    /// SCHED_IDLE, which the C header does not expose. Threads with this policy yield to all others
    /// immediately.
    private static let idleScheduling: Int32 = 5
    private static let reconnectInterval = Duration.milliseconds(250)
    private static let retainTimeout = Duration.seconds(120)

    private let run: LoadRun
    private let opening: Opening
    private let roles: [Aggression.Role]
    private let size: Aggression.Size
    private var nextReconnect = Instant.zero
    /// The number of finished connection attempts at which the churning clients start again.
    private var churnEnd: UInt64 = 0

    /// Returns nil if the aggression has no MQTT clients.
    init?(_ options: Fairness.Options, _ load: LoadOptions, _ observer: any RunObserver) throws {
        var other = load
        other.target.username = TextPattern("\(options.aggressor)/client")
        other.target.retries = 0
        if !options.noisyAddresses.isEmpty { other.target.addresses = options.noisyAddresses }
        other.prefix = "\(load.prefix)-noisy"
        other.payloadBytes = options.noisyPayloadBytes
        let groups = options.aggression.groups(options.size, other)
        guard !groups.isEmpty else { return nil }
        // The policy applies to this thread and is inherited by the loops that it starts. The call
        // has no effect where it is not permitted.
        var priority = sched_param()
        let scheduling = sched_getscheduler(0)
        if options.usesIdleScheduling { _ = sched_setscheduler(0, Self.idleScheduling, &priority) }
        defer { _ = sched_setscheduler(0, scheduling, &priority) }
        run = try LoadRun(other.plan(groups.map(\.group)))
        opening = Opening(run, other, needsSubscriptions: false)
        roles = groups.map(\.role)
        size = options.size
        for group in self.groups(.resident, .abandoned, .steadyPublisher, .retainer) {
            observer.began("opening the aggressor's \(run.plan.groups[group].name) clients")
            try opening.open(group)
        }
        for group in self.groups(.abandoned) { opening.close(group) }
        guard retain(isEmpty: false) else {
            throw ScenarioError("the aggressor's retained messages were not acknowledged in time")
        }
    }

    private func groups(_ wanted: Aggression.Role...) -> [Int] {
        roles.indices.filter { wanted.contains(roles[$0]) }
    }

    /// Stores or clears the retained messages. Returns whether all were acknowledged.
    private func retain(isEmpty: Bool) -> Bool {
        guard let group = groups(.retainer).first else { return true }
        let wanted = run.counters.acknowledged + UInt64(size.items)
        var round = PublishRound(start: run.now, perSecond: 0, countMax: UInt32(size.items))
        round.isEmpty = isEmpty
        run.publish(group, round)
        return run.wait(Self.retainTimeout) { run.counters.acknowledged >= wanted }
    }

    func begin() throws {
        for group in groups(.publisher) { try opening.open(group) }
        for group in groups(.publisher, .steadyPublisher) {
            run.publish(group, PublishRound(start: run.now, perSecond: size.perSecond))
        }
        churnEnd = 0
    }

    /// Keeps the load up. Called repeatedly during a noisy phase; does not block.
    func proceed() {
        let attempts = run.counters.opened + run.counters.openFailures
        if let group = groups(.churning).first, attempts >= churnEnd {
            churnEnd = attempts + UInt64(run.plan.groups[group].count)
            run.close(group, isAbrupt: true)
            run.open(group, perSecond: 0)
        }
        guard run.now >= nextReconnect else { return }
        nextReconnect = run.now + Self.reconnectInterval
        for group in groups(.resident, .publisher, .steadyPublisher) {
            run.open(group, perSecond: 0)
        }
    }

    func pause() {
        for group in groups(.publisher, .steadyPublisher) { run.pause(group) }
        for group in groups(.publisher, .churning) { run.close(group, isAbrupt: true) }
    }

    /// Deletes the aggressor's retained messages and persistent sessions, and closes its clients.
    func finish(_ observer: any RunObserver) -> LoadOutcome {
        if !retain(isEmpty: true) { observer.began("retained messages may be left in the broker") }
        for group in roles.indices where !run.plan.groups[group].cleanStart {
            if let warning = opening.forget(group) { observer.began(warning) }
        }
        let outcome = run.finish()
        let counters = outcome.counters
        observer.began(
            "the aggressor sent \(counters.sent), received \(counters.received), connected "
                + "\(counters.opened) times and was turned away \(counters.openFailures) times")
        return outcome
    }
}
