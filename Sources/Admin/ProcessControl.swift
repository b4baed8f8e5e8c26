import NodeSetup
import Policy

/// What the API asks of the process that serves it. The closures are called on any thread, and must
/// not block.
package struct ProcessControl: Sendable {
    /// Reports a change, and the tenant that it concerns.
    package let audit: @Sendable (AuditEvent, TenantName?) -> Void
    /// Starts a reload, and calls the completion at most once.
    package let reload: @Sendable (@escaping @Sendable (ReloadOutcome) -> Void) -> Void
    /// Applies a change to the log levels, and returns the result.
    package let changeLogLevels: @Sendable ((inout LogLevels) -> Void) -> LogLevels

    package init(
        audit: @escaping @Sendable (AuditEvent, TenantName?) -> Void,
        reload: @escaping @Sendable (@escaping @Sendable (ReloadOutcome) -> Void) -> Void,
        changeLogLevels: @escaping @Sendable ((inout LogLevels) -> Void) -> LogLevels
    ) {
        self.audit = audit
        self.reload = reload
        self.changeLogLevels = changeLogLevels
    }
}

/// How a request for a reload ended.
package enum ReloadOutcome: Sendable {
    /// `reloaded` names the parts that took effect. `failures` explains each of the others.
    /// `warnings` names the changes that a reload cannot apply.
    case finished(reloaded: [String], failures: [String], warnings: [String] = [])
    /// The node has not started yet.
    case starting
    /// Too many requests are waiting for a reload.
    case busy
}

/// The values of `log.level` and `log.events` that are in force.
package struct LogLevels: Equatable, Sendable {
    package var level: Configuration.LogLevel
    package var events: Configuration.LogLevel

    package init(_ options: Configuration.Log) {
        level = options.level
        events = options.events
    }
}
