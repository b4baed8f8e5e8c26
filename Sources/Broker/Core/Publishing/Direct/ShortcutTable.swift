import Base
import Inbox
import KV
import Policy

/// Finds the connections of busy queues, and keeps that knowledge fresh.
///
/// Owned by a `DirectRouter`. It has at most `DirectLimits.shortcutsMax` shortcuts, and a tenant
/// has no more than it leaves free. Each shortcut has a timer or a query in flight.
final class ShortcutTable {
    private let services: WorkerServices
    private let limits: DirectLimits
    /// By `QueueName.key`. Never iterated in a way that depends on the order.
    private var shortcuts: [UInt64: Shortcut] = [:]
    /// The last one found. It saves a fleet with one backend the hashing.
    private var recent: Shortcut?
    private var tenantCounts: [TenantSlot: Int] = [:]
    private var busyQueues = BusyQueues()
    /// The queries that have been sent. One with a higher number was sent after this moment.
    private(set) var queryCount: UInt64 = 0
    private var wayCount: UInt64
    /// The keys of the publish lines whose query has ended.
    private var freedLines: [UInt64] = []

    init(_ services: WorkerServices) {
        self.services = services
        limits = services.options.direct
        wayCount = services.options.seed
    }

    var isEmpty: Bool { shortcuts.isEmpty }

    /// Records that a queue has a message, and returns its shortcut if that is open.
    func open(_ name: QueueName) -> Shortcut? {
        guard let shortcut = find(name) else { return nil }
        shortcut.wantedAt = services.now
        if shortcut.version != name.version {
            shortcut.version = name.version
            shortcut.close()
            if !shortcut.isQuerying { setTimer(of: shortcut, in: limits.retryWaitMin) }
        }
        return shortcut.isOpen ? shortcut : nil
    }

    private func find(_ name: QueueName) -> Shortcut? {
        if let recent, recent.isNamed(name) { return recent }
        let key = name.key(services.hash)
        if !shortcuts.isEmpty, let known = shortcuts[key] {
            guard known.isNamed(name) else { return nil }
            recent = known
            return known
        }
        if busyQueues.add(key, now: services.now, limits) { add(name, key: key) }
        return nil
    }

    private func add(_ name: QueueName, key: UInt64) {
        guard tenantCounts[name.tenant, default: 0] < DirectLimits.shortcutsMax - shortcuts.count
        else { return }
        let shortcut = Shortcut(
            name, key: key, tenantName: services.tenants.name(of: name.tenant), now: services.now)
        shortcuts[key] = shortcut
        tenantCounts[name.tenant, default: 0] += 1
        query(shortcut)
    }

    private func remove(_ shortcut: Shortcut) {
        shortcuts[shortcut.key] = nil
        let count = tenantCounts[shortcut.tenant, default: 0] - 1
        tenantCounts[shortcut.tenant] = count > 0 ? count : nil
        if recent === shortcut { recent = nil }
    }

    /// Closes a shortcut that has failed, and waits before the next query.
    func close(_ shortcut: Shortcut) {
        shortcut.close()
        // The response to an open query must not end the wait.
        shortcut.isQuerying = false
        shortcut.isRefreshDue = true
        freedLines += exchange(&shortcut.heldLines, with: [])
        setTimer(of: shortcut, in: shortcut.pace.recordFailure(at: services.now, limits))
    }

    func closeShortcuts(to node: NodeID) {
        for key in shortcuts.keys.sorted() {
            guard let shortcut = shortcuts[key],
                shortcut.ways.contains(where: { $0.connection.address.node == node })
            else { continue }
            close(shortcut)
        }
    }

    // MARK: Queries

    /// Called for a message that is stored only because the shortcut's query is too old. The next
    /// query waits, so that it follows that message's commit.
    func refreshSoon(_ shortcut: Shortcut) {
        guard !shortcut.isRefreshDue, !shortcut.isQuerying else { return }
        shortcut.isRefreshDue = true
        setTimer(of: shortcut, in: limits.retryWaitMin)
    }

    /// Makes a publish line wait for a query. `takeFreedLines` returns it afterwards.
    func hold(line: UInt64, for shortcut: Shortcut) {
        shortcut.heldLines.append(line)
        if !shortcut.isQuerying { query(shortcut) }
    }

    /// Like `hold`, with a query that is sent only after `span`.
    func hold(line: UInt64, for shortcut: Shortcut, after span: Duration) {
        shortcut.heldLines.append(line)
        guard shortcut.heldLines.count == 1, !shortcut.isQuerying else { return }
        shortcut.isRefreshDue = true
        setTimer(of: shortcut, in: span)
    }

    var hasFreedLines: Bool { !freedLines.isEmpty }

    func takeFreedLines() -> [UInt64] { exchange(&freedLines, with: []) }

    private func setTimer(of shortcut: Shortcut, in span: Duration) {
        services.timers.cancel(shortcut.timer)
        shortcut.timer = services.timers.schedule(
            at: services.now + span, token: shortcut.key, kind: TimerKind.shortcut.rawValue)
    }

    func timerFired(_ key: UInt64) {
        guard let shortcut = shortcuts[key] else { return }
        shortcut.timer = .none
        let isIdle = shortcut.openLegs == 0 && shortcut.rate.isZero
        if isIdle, shortcut.wantedAt + limits.busyTime <= services.now {
            remove(shortcut)
        } else if shortcut.wantedAt >= shortcut.queriedAt || !isIdle {
            query(shortcut)
        } else {
            shortcut.isRefreshDue = false
            setTimer(of: shortcut, in: limits.refreshInterval)
        }
    }

    private func query(_ shortcut: Shortcut) {
        services.timers.cancel(exchange(&shortcut.timer, with: .none))
        queryCount += 1
        shortcut.queriedAt = services.now
        shortcut.isQuerying = true
        shortcut.isRefreshDue = false
        // New connections may cause so many queries that the timer never fires.
        if shortcut.rate.measure(over: limits.refreshInterval, now: services.now) {
            shortcut.pace.review()
        }
        let query = ShortcutQuery(
            queue: shortcut.queue, incarnation: shortcut.version, asker: services.address,
            rate: shortcut.rate.value)
        let isSent =
            !services.isDraining && services.client.canRetryQuery
            && services.query(.shortcut(query), about: shortcut.queue) {
                [self, number = queryCount] in
                guard shortcut.isQuerying else { return }
                let connections = $0.flatMap(ShortcutResponse.decode)?.connections ?? []
                let isCurrent = shortcut.version == query.incarnation
                update(shortcut, isCurrent ? connections : [], query: number)
            }
        if !isSent { close(shortcut) }
    }

    private func update(
        _ shortcut: Shortcut, _ connections: [ShortcutResponse.Connection], query: UInt64
    ) {
        let isLost = connections.contains { services.cluster.isLost($0.address.node) }
        guard !connections.isEmpty, !isLost else { return close(shortcut) }
        shortcut.isQuerying = false
        shortcut.update(connections, query: query) {
            wayCount &+= 1
            return wayCount
        }
        freedLines += exchange(&shortcut.heldLines, with: [])
        setTimer(of: shortcut, in: limits.refreshInterval)
        for way in shortcut.ways where way.invitation == 0 {
            let request = InvitationMessage.request(
                (shortcut.key, way.number), token: way.connection.token, way.connection.ownerEpoch,
                group: shortcut.isOfGroup ? shortcut.queue.clientID : [])
            services.sendBuffer.send(.invitation, to: way.connection.address) {
                request.encode(into: &$0)
            }
        }
    }

    /// Takes the response to a request for an invitation.
    func record(invitation: UInt64, for subject: InvitationMessage.Subject) {
        guard let shortcut = shortcuts[subject.shortcut],
            let way = shortcut.ways.first(where: { $0.number == subject.way && $0.invitation == 0 })
        else { return }
        guard invitation != 0 else { return close(shortcut) }
        way.invitation = invitation
        shortcut.reviewInvitations()
    }
}
