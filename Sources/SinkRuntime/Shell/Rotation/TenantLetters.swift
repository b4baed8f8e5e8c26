import Base
import Inbox
import Policy
import Queues
import Sinks

/// Stores the dead letters of a partition that serves many tenants. One tenant's letters never hold
/// the partition up: they exceed their limit if need be, and that tenant is then *passed over*. So
/// is a tenant whose letters cannot be stored.
///
/// Confined to the partition's thread. It has at most one record for each tenant.
struct TenantLetters {
    /// Outlasts the next listing, which renews it while the letters are full.
    private static let passTime = SinkLimits.reviewInterval * 5 / 2

    private let run: PartitionRun
    private let limits: QueueLimits
    private var listing: BacklogListing
    private var listingDue = Instant.zero
    private var passedUntil: [TenantName: Instant] = [:]
    private var backoff: Backoff

    init(_ run: PartitionRun) {
        self.run = run
        limits = run.definition.deadLetterLimits
        let query = TenantBacklogQuery(
            queueID: run.record.tenantLettersID, partition: run.partition,
            of: run.record.partitions)
        listing = BacklogListing(query, run.channel)
        backoff = Backoff(seed: run.channel.runtime.randomNumber())
    }

    var lastSentAt: Instant? { listing.lastSentAt }

    private var canBeFull: Bool { limits.policy == .backpressure && limits.bytesMax > 0 }

    func passesOver(_ tenant: TenantName, now: Instant) -> Bool {
        guard let end = passedUntil[tenant], now < end else { return false }
        CoverageMark.rotationPassesFullLetters.reach()
        return true
    }

    /// Looks for full letters at the start, after new letters, and for as long as some are full.
    mutating func listIfDue(in ranges: [Range<Int>], now: Instant) {
        guard now >= listingDue else { return }
        passedUntil = passedUntil.filter { now < $0.value }
        listingDue = passedUntil.isEmpty ? .distantFuture : now + SinkLimits.reviewInterval
        if canBeFull { listing.begin(in: ranges) }
    }

    mutating func receive(now: Instant) {
        var full: TenantName?
        for letters in listing.takeListed()
        where run.definition.passesOverTenant(letterBytes: letters.bytes) {
            guard let tenant = letters.tenantName else { continue }
            passOver(tenant, until: now + Self.passTime, now: now)
            full = tenant
        }
        guard let full else { return }
        run.monitor.warn(
            "the dead letters of tenant '\(full)' are full, so its messages wait; purge them, or "
                + "raise deadLetters.queueBytes")
    }

    /// Returns for each letter whether it is stored.
    mutating func store(_ letters: [SinkMessage], of tenant: TenantName) -> [Bool] {
        let queue = ManagedQueue(run.record.deadLetterQueue(of: tenant), run.channel)
        var isStored = letters.map { _ in false }
        var cause = "the tenant's quota or share of the disk is used up"
        do {
            isStored = try queue.append(letters, creatingWith: canBeFull ? .unbounded : limits)
        } catch {
            cause = "\(error)"
        }
        listingDue = .zero
        guard isStored.contains(false) else {
            backoff.succeed()
            return isStored
        }
        let reason = "cannot store a dead letter of tenant '\(tenant)', so its messages wait: "
        let now = run.channel.now
        backoff.fail(ConnectorFailure(.temporary, reason + cause), now: now)
        passOver(tenant, until: backoff.retryAt, now: now)
        run.monitor.warn(reason + cause)
        return isStored
    }

    private mutating func passOver(_ tenant: TenantName, until end: Instant, now: Instant) {
        passedUntil[tenant] = max(passedUntil[tenant] ?? end, end)
        listingDue = min(listingDue, now + SinkLimits.reviewInterval)
    }
}

extension TenantBacklog {
    var tenantName: TenantName? { tenant.withRawSpan { TenantName(bytes: $0) } }
}
