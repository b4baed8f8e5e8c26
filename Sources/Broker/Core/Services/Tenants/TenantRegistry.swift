import Base
import KV
import NodeAPI
import Policy

/// The tenants that one worker has served: their slots, settings and quota accounts.
///
/// Owned by one worker. Slots are never freed, so names and records keep their addresses. Slot 0
/// is the default tenant, which also counts the events of clients whose tenant is not known yet.
/// Bounded by `TenantCache.limit`.
struct TenantRegistry: ~Copyable {
    private var cache = TenantCache()
    /// The UTF-8 bytes of each tenant's name, by slot.
    private var names: [[UInt8]] = []
    private var store: TenantStore
    private var accounts: TenantAccountTable
    private var gate: ResourceGate
    private var load: NodeLoad
    /// The usage that this worker's range replicas have counted since `publishUsage`.
    private var ledger: UsageLedger
    /// By name. Like an account, an entry is never removed.
    private var usages: [[UInt8]: WorkerUsage] = [:]
    var replicaMemory = ReplicaMemory()
    var topics: TopicLoad
    private var settingChangesSeen: UInt64 = 0
    private var debugged: Set<TenantSlot> = []
    /// Whether any tenant is in debug mode. Per-message events are built only then.
    private(set) var isAnyDebugged = false {
        didSet { isAnyObserved = isAnyDebugged || !watched.isEmpty }
    }
    /// The tenants that have a running watch. Bounded by `DiagnosticLimits.tracesMax`.
    var watched: [TenantName] = [] {
        didSet { isAnyObserved = isAnyDebugged || !watched.isEmpty }
    }
    /// Whether `isObserved` can be true. The message path checks only this flag.
    private(set) var isAnyObserved = false

    init(_ options: WorkerOptions, ledger: UsageLedger, hash: TableHash) {
        topics = TopicLoad(hash: hash)
        store = options.tenants
        accounts = options.accounts
        load = options.load
        gate = ResourceGate(options.throttler)
        self.ledger = ledger
        _ = register(.standard)
    }

    // MARK: Slots

    var count: Int { cache.count }

    var slots: [TenantSlot] { (0..<Int32(count)).map { TenantSlot($0) } }

    @inline(__always)
    subscript(_ slot: TenantSlot) -> UnsafeMutablePointer<TenantRecord> { cache[slot] }

    func name(of slot: TenantSlot) -> [UInt8] { names[Int(slot.index)] }

    /// Returns the name without a reference count. The bytes live as long as the registry.
    @inline(__always)
    func nameBytes(of slot: TenantSlot) -> UnsafeRawBufferPointer {
        names[Int(slot.index)].withUnsafeBytes { $0 }
    }

    /// Returns nil if the tenant has not been registered on this worker.
    func slot(of name: TenantName) -> TenantSlot? { cache.slot(of: name) }

    /// Returns the tenant's slot, and creates it if necessary. Returns nil if the registry is full.
    mutating func register(_ name: TenantName) -> TenantSlot? {
        let (store, accounts) = (store, accounts)
        let found = cache.slot(
            of: name, settings: store.settings(for: name), account: accounts.account(of: name))
        guard let slot = found else { return nil }
        if Int(slot.index) == names.count {
            names.append(Array(name.text.utf8))
            topics.configure(slot, cache[slot].pointee.settings)
            if isDebugged(slot) { debugged.insert(slot) }
            isAnyDebugged = !debugged.isEmpty
        }
        return slot
    }

    /// Like `register`, for the tenant that is named in a message's record.
    mutating func register(tenantOf message: borrowing Message) -> TenantSlot? {
        guard let name = TenantName(bytes: RawSpan(_unsafeBytes: message.tenantName)) else {
            return nil
        }
        return register(name)
    }

    /// Whether the configuration allows clients of this tenant.
    func admits(_ name: TenantName) -> Bool { store.admits(name) }

    /// Whether the tenant was deleted and not created again. It is not admitted then.
    func isDeleted(_ name: TenantName) -> Bool { store.isDeleted(name) }

    /// Whether the operator has configured this tenant.
    func isKnown(_ name: TenantName) -> Bool { store.isKnown(name) }

    /// Whether a slot is available. Half of the slots are reserved for configured tenants.
    func hasRoom(for name: TenantName) -> Bool {
        cache.hasRoom(for: name, isKnown: store.isKnown(name))
    }

    /// All slots. If not all can have a label, connected tenants come first, and then the newest.
    var slotsForMetrics: [TenantSlot] {
        guard count > NodeRequestLimits.tenantsInMetrics else { return slots }
        var present: [TenantSlot] = []
        var departed: [TenantSlot] = []
        for slot in slots {
            let isPresent =
                slot.index == 0 || cache[slot].pointee.account.used(.totalConnections) > 0
            if isPresent { present.append(slot) } else { departed.append(slot) }
        }
        return present + departed.reversed()
    }

    func totals(of metrics: borrowing EventMetrics) -> EventTotals { metrics.snapshot(cache) }

    // MARK: Settings

    /// Returns the newest settings, which the tenant's record gets at the end of the turn.
    func settings(for name: TenantName) -> TenantSettings { store.settings(for: name) }

    @inline(__always)
    func queuePolicy(_ slot: TenantSlot) -> SessionQueuePolicy { SessionQueuePolicy(cache[slot]) }

    /// Whether `ClusterWideSharedGroups` names a group.
    @inline(never)
    func isClusterWide(_ group: UnsafeRawBufferPointer, _ slot: TenantSlot) -> Bool {
        cache[slot].pointee.settings.clusterWideGroups.contains(group)
    }

    func isDebugged(_ slot: TenantSlot) -> Bool {
        Int(slot.index) < cache.count && cache[slot].pointee.settings.debugModeEnabled
    }

    /// Whether the tenant's messages must be routed one by one, for events or for a watch.
    @inline(never)
    func isObserved(_ slot: TenantSlot) -> Bool {
        isAnyDebugged || watched.contains(cache[slot].pointee.name)
    }

    var hasStaleSettings: Bool { store.epoch != cache.epoch }

    /// Copies the newest settings into the records. Returns the tenants whose settings differ.
    mutating func refreshSettings() -> [TenantSlot] {
        let store = store
        let epoch = store.epoch
        let changed = cache.refresh(epoch: epoch, tenants: store.changed(since: cache.epoch)) {
            store.settings(for: $0)
        }
        for slot in changed { topics.configure(slot, cache[slot].pointee.settings) }
        debugged = debugged.union(changed).filter { isDebugged($0) }
        isAnyDebugged = !debugged.isEmpty
        return changed
    }

    var hasSettingChanges: Bool { store.hasChanges(since: settingChangesSeen) }

    /// Returns the changes of settings that this worker has not reported yet.
    mutating func takeSettingChanges() -> [TenantChange] {
        store.takeChanges(since: &settingChangesSeen)
    }

    // MARK: Quotas

    /// Takes `amount` of a resource if the tenant's limit and the throttler allow it.
    func take(_ resource: ResourceType, _ amount: Int, _ slot: TenantSlot, now: Instant) -> Bool {
        gate.take(resource, amount, cache[slot], now: now)
    }

    /// Whether `take` would succeed for a rate. Takes nothing.
    func hasRate(_ resource: ResourceType, _ amount: Int, _ slot: TenantSlot, now: Instant) -> Bool
    {
        let record = cache[slot]
        let limit = resource.limit(of: record)
        return record.pointee.account.hasRate(resource, amount, limit: limit, now: now)
            && !gate.refuses(resource, amount, record)
    }

    func giveBack(_ resource: ResourceType, _ amount: Int, _ slot: TenantSlot) {
        if amount > 0 { cache[slot].pointee.account.giveBack(resource, amount) }
    }

    /// Whether the tenant has reached the limit of a total. Takes nothing.
    func isUsedUp(_ resource: ResourceType, _ slot: TenantSlot) -> Bool {
        let record = cache[slot]
        let limit = resource.limit(of: record)
        return limit > 0 && record.pointee.account.used(resource) >= limit
    }

    /// How far the tenant's queues may grow. A tenant without a slot counts as having no usage.
    func backlogAllowance(_ slot: TenantSlot?, _ space: NodeLoad.QueueSpace) -> BacklogAllowance {
        guard let slot else { return BacklogAllowance(used: 0, quota: 0, space) }
        let record = cache[slot]
        return BacklogAllowance(
            record.pointee.account, quota: record.pointee.settings.totalPersistentSessionSpaceBytes,
            space)
    }

    /// Whether an embedding program has installed a throttler.
    var hasThrottler: Bool { gate.isGuarded }

    /// Asks only the throttler, about an amount that has been used already.
    func isThrottled(_ resource: ResourceType, _ amount: Int, _ slot: TenantSlot) -> Bool {
        gate.refuses(resource, amount, cache[slot])
    }

    /// Counts a new connection. Returns the exhausted resource, or nil if the connection fits.
    func takeConnection(_ session: SessionHandle, tlsBytes: Int, now: Instant) -> ResourceType? {
        let slot = session.pointee.tenant
        guard take(.totalConnectPerSecond, 1, slot, now: now) else { return .totalConnectPerSecond }
        guard take(.totalConnections, 1, slot, now: now) else { return .totalConnections }
        guard take(.totalSessionMemoryBytes, Self.fixedBytes(session), slot, now: now) else {
            giveBack(.totalConnections, 1, slot)
            return .totalSessionMemoryBytes
        }
        session.pointee.flags.insert(.tenantCounted)
        cache[slot].pointee.account.add(tlsBytes, to: .tls)
        load.charge(Self.clientBytes(session), .clients, to: cache[slot].pointee.account)
        return nil
    }

    /// Returns what `takeConnection` took.
    func giveBackConnection(_ session: SessionHandle, tlsBytes: Int) {
        guard session.pointee.flags.contains(.tenantCounted) else { return }
        session.pointee.flags.remove(.tenantCounted)
        cache[session.pointee.tenant].pointee.account.add(-tlsBytes, to: .tls)
        load.charge(
            -Self.clientBytes(session), .clients, to: cache[session.pointee.tenant].pointee.account)
        giveBack(.totalConnections, 1, session.pointee.tenant)
        giveBack(.totalSessionMemoryBytes, Self.fixedBytes(session), session.pointee.tenant)
    }

    /// `fixedBytes`, the socket, and the rules of the login.
    private static func clientBytes(_ session: SessionHandle) -> Int {
        fixedBytes(session) + NodeLoad.kernelBytesPerConnection
            + (session.pointee.access?.chargedBytes ?? 0)
    }

    /// The memory of a session without its queue. It does not change after CONNECT.
    private static func fixedBytes(_ session: SessionHandle) -> Int {
        MemoryLayout<Session>.stride + session.pointee.names.clientID.count
            + session.pointee.names.principal.count
    }

    // MARK: Usage

    func memoryVerdict(_ slot: TenantSlot, _ shares: MemoryShares) -> MemoryShares.Verdict {
        let record = cache[slot]
        var verdict = shares.verdict(
            buffered: record.pointee.account.bufferedBytes, of: record.pointee.account[.memory],
            used: record.pointee.account.used(.totalSessionMemoryBytes),
            quota: record.pointee.settings.totalSessionMemoryBytes)
        if record.pointee.account.stopped.contains(.publishes) { verdict.pressure = .over }
        return verdict
    }

    var hasUnpublishedUsage: Bool { !ledger.isUnchanged }

    /// Adds this turn's changes to the accounts that all workers share.
    mutating func publishUsage(to nodeLoad: NodeLoad) {
        ledger.drain { key, drained in
            guard let usage = usages[key] ?? addUsage(key) else {
                return nodeLoad.addQueuedBytes(drained.storedBytes)
            }
            let (name, account) = (usage.name, usage.account)
            let changes = usage.add(drained)
            nodeLoad.addQueuedBytes(changes.storedBytes)
            nodeLoad.reserve.addData(
                changes.storedBytes + changes.retainedBytes + changes.otherDiskBytes
                    + changes.subscriptions * DiskReserve.rowBytes)
            nodeLoad.reserve.addRows(
                changes.storedSessions + changes.subscriptions, memoryBytes: changes.memoryBytes)
            account.adjust(.totalPersistentSessions, by: changes.storedSessions)
            account.adjust(.totalPersistentSessionSpaceBytes, by: changes.storedBytes)
            account.adjust(.totalPersistentSubscriptions, by: changes.subscriptions)
            account.adjust(.totalSharedSubscriptions, by: changes.sharedSubscriptions)
            account.adjust(.totalRetainTopics, by: changes.retainedTopics)
            account.adjust(.totalRetainMessageSpaceBytes, by: changes.retainedBytes)
            if changes.delayedBytes != 0 { account.add(changes.delayedBytes, to: .delayed) }
            if changes.otherDiskBytes != 0 { account.add(changes.otherDiskBytes, to: .otherDisk) }
            if changes.streamBytes != 0 { account.add(changes.streamBytes, to: .streams) }
            nodeLoad.charge(changes.memoryBytes, .replicas, to: account)
            nodeLoad.charge(changes.indexBytes, .queueIndexes, to: account)
            replicaMemory.add(changes.memoryBytes)
            // Metrics list only the tenants that have a slot.
            if changes.memoryBytes > 0, account[.replicas] > MemoryShares.freeBytes,
                slot(of: name) == nil, hasRoom(for: name)
            {
                _ = register(name)
            }
        }
    }

    private mutating func addUsage(_ key: [UInt8]) -> WorkerUsage? {
        guard let name = key.withRawSpan({ TenantName(bytes: $0) }) else { return nil }
        let usage = WorkerUsage(name, accounts.account(of: name))
        usages[key] = usage
        return usage
    }

    func findLeftovers(_ findings: inout Findings) {
        for index in 0..<Int32(count) {
            let record = cache[TenantSlot(index)]
            let account = record.pointee.account
            let place = "in the account of tenant '\(record.pointee.name.text)'"
            findings.expectNone(account.used(.totalConnections), "connections \(place)")
            findings.expectNone(account[.clients], "bytes of clients \(place)")
            findings.expectNone(account[.uploads], "bytes of uploads \(place)")
        }
    }
}
