import Base
import Policy

/// The memory that each tenant's messages hold on one worker, on their way to clients.
///
/// A record counts once, however many queues and outputs refer to it. Entries of queues and bytes
/// copied into outputs count for each client. `publish` adds the changes to the node's totals, and
/// renews each tenant's verdict. Owned by one worker; holds one line per tenant.
struct MemoryAccount: ~Copyable {
    private struct Line {
        let records = MemoryMeter()
        var otherBytes = 0
        var published = 0
        /// The value of `otherBytes` at the last `publish`.
        var otherPublished = 0
        var verdict = MemoryShares.Verdict()
        var isActive = false
        var isBurst = false
    }

    /// The charges after which the totals are published at the end of the turn. Smaller changes
    /// wait for the review.
    private static var unpublishedMax: Int { 256 << 10 }

    private var lines: [Line] = []
    /// The tenants whose lines are not zero.
    private var active: [TenantSlot] = []
    private var unpublished = 0
    private var hasTimer = false
    private var turnBytesMax = Int.max
    /// Whether `publish` must be called at the end of the turn.
    private(set) var isDue = true
    /// Whether a tenant that holds memory here is full.
    private(set) var hasFullTenant = false
    /// The size of the messages in the queues of clean sessions, each counted in full.
    private(set) var queuedBytes = 0

    /// The size of the records that are charged here.
    var recordBytes: Int { lines.reduce(0) { $0 + $1.records.byteCount } }

    deinit { for line in lines { line.records.close() } }

    mutating func charge(_ record: SharedBlock, to tenant: TenantSlot) {
        let index = activate(tenant, adding: record.count)
        record.charge(to: lines[index].records)
    }

    /// `bytes` may be negative.
    mutating func charge(_ bytes: Int, to tenant: TenantSlot) {
        let index = activate(tenant, adding: bytes)
        lines[index].otherBytes &+= bytes
    }

    /// Whether the tenant has copied too much in this turn. It is then full until the turn ends.
    mutating func checkBurst(_ tenant: TenantSlot) -> (isBurst: Bool, hasBegun: Bool) {
        let index = Int(tenant.index)
        guard lines[index].otherBytes - lines[index].otherPublished > turnBytesMax else {
            return (false, false)
        }
        lines[index].verdict.isFull = true
        hasFullTenant = true
        isDue = true
        return (true, !exchange(&lines[index].isBurst, with: true))
    }

    mutating func recordEnqueued(_ record: SharedBlock, _ tenant: TenantSlot) {
        queuedBytes &+= record.count
        charge(record, to: tenant)
        lines[Int(tenant.index)].otherBytes &+= MemoryLayout<QueuedMessage>.stride
    }

    mutating func recordDequeued(_ count: Int = 1, bytes: Int, _ tenant: TenantSlot) {
        queuedBytes &-= bytes
        lines[Int(tenant.index)].otherBytes &-= count &* MemoryLayout<QueuedMessage>.stride
    }

    @inline(__always)
    private mutating func activate(_ tenant: TenantSlot, adding bytes: Int) -> Int {
        let index = Int(tenant.index)
        if index >= lines.count || !lines[index].isActive { open(tenant) }
        unpublished &+= bytes
        if unpublished > Self.unpublishedMax { isDue = true }
        return index
    }

    @inline(never)
    private mutating func open(_ tenant: TenantSlot) {
        while lines.count <= tenant.index { lines.append(Line()) }
        lines[Int(tenant.index)].isActive = true
        active.append(tenant)
        if !hasTimer { isDue = true }
    }

    /// The verdict of the last `publish`.
    @inline(__always)
    func isFull(_ tenant: TenantSlot) -> Bool {
        hasFullTenant && tenant.index < lines.count && lines[Int(tenant.index)].verdict.isFull
    }

    /// Returns whether a tenant causes pressure. `isReview` says that the timer has fired.
    mutating func publish(
        _ tenants: borrowing TenantRegistry, _ load: NodeLoad, _ limits: NodeLimits, isReview: Bool
    ) -> Bool {
        unpublished = 0
        isDue = false
        hasFullTenant = false
        var hasCause = false
        defer { turnBytesMax = load.shares(limits).turnBytesMax }
        for tenant in active {
            let index = Int(tenant.index)
            let change =
                lines[index].records.byteCount + lines[index].otherBytes - lines[index].published
            if change != 0 {
                let account = tenants[tenant].pointee.account
                account.adjust(.totalSessionMemoryBytes, by: change)
                load.charge(change, .buffers, to: account)
                lines[index].published += change
            }
            let verdict = tenants.memoryVerdict(tenant, load.shares(limits))
            lines[index].verdict = verdict
            lines[index].isBurst = false
            lines[index].otherPublished = lines[index].otherBytes
            lines[index].isActive = !isReview || lines[index].published != 0 || verdict.isFull
            hasFullTenant = hasFullTenant || verdict.isFull
            hasCause = hasCause || verdict.isCause
        }
        guard isReview else { return hasCause }
        active.removeAll { [lines] in !lines[Int($0.index)].isActive }
        hasTimer = false
        return hasCause
    }

    /// Nothing tells the worker when a record is freed, so it reviews while any memory is held.
    mutating func armTimer(_ timers: inout TimerWheel, now: Instant) {
        guard !hasTimer, !active.isEmpty else { return }
        hasTimer = true
        _ = timers.schedule(
            at: now + WorkerLimits.memoryReviewInterval, token: 0,
            kind: TimerKind.memoryReview.rawValue)
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(queuedBytes, "bytes charged for the queues of clean sessions")
        for line in lines {
            findings.expectNone(line.otherBytes, "bytes charged for output")
        }
    }
}
