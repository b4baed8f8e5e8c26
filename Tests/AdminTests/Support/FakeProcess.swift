import Admin
import Base
import NodeSetup
import Policy

/// Stands in for `apus serve`: records the audit events and keeps the log levels.
final class FakeProcess: Sendable {
    private let events = Guarded<[(event: AuditEvent, tenant: TenantName?)]>([])
    private let levels = Guarded(LogLevels(Configuration().log))

    var audited: [(event: AuditEvent, tenant: TenantName?)] { events.withLock { $0 } }

    var control: ProcessControl {
        ProcessControl(
            audit: { event, tenant in self.events.withLock { $0.append((event, tenant)) } },
            reload: { $0(.finished(reloaded: ["API keys"], failures: [])) },
            changeLogLevels: { change in
                self.levels.withLock { levels in
                    change(&levels)
                    return levels
                }
            })
    }
}
