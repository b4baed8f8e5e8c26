import Base
import NodeAPI
import Policy

/// Reads a worker's counters of its tenants.
extension WorkerServices {
    /// The counters since the worker started, and the gauges of the whole node.
    func lifetimeCounts(of slot: TenantSlot) -> MetricsSnapshot.Tenant {
        let record = tenants[slot]
        var tenant = MetricsSnapshot.Tenant(
            record.pointee.name, record.pointee.account, record.pointee.settings)
        tenant.bytesIn = sessions.received.byTenant[Int(slot.index)]
        tenant.bytesOut = output.sent.byTenant[Int(slot.index)]
        (tenant.events, tenant.drops) = events.counts(of: slot)
        return tenant
    }

    /// The same without what a purged tenant of that name has caused.
    func metrics(of slot: TenantSlot) -> MetricsSnapshot.Tenant {
        let counts = lifetimeCounts(of: slot)
        return events.usage.present(counts, of: slot)
    }

    /// The traffic of the first `limit` tenants, from the name `start` on.
    func usagePage(from start: String, limit: Int) -> UsagePage {
        let stored = forgetPurgedTenants()
        var first = FirstTenants<TenantSlot>(from: start, limit: limit)
        for slot in tenants.slots {
            let name = tenants[slot].pointee.name
            if first.mayInclude(name), !stored.isGone(name) { first.add(name, slot) }
        }
        let rows = first.sorted.map { name, slot in
            UsagePage.Row(
                tenant: name, renewedAt: events.usage.renewal(of: slot)?.milliseconds ?? 0,
                traffic: metrics(of: slot).traffic)
        }
        return UsagePage(
            startedAt: events.usage.workerStart.milliseconds,
            deletionRevision: max(stored.revision(of: .purge), stored.revision(of: .deletedTenant)),
            rows: rows)
    }

    /// Adds a connection that has ended to `clients top`, unless it is that of a purged tenant.
    func recordClosedConnection(_ session: SessionHandle) {
        if let renewal = events.usage.renewal(of: session.pointee.tenant),
            UInt64(session.pointee.connectedAtSeconds) * 1_000 <= renewal.milliseconds
        {
            return
        }
        events.recentClients.recordClose(of: session, at: now, wallTime)
    }
}
