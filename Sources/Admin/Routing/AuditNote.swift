import Base
import Policy

/// What an endpoint adds to the audit event of one request. The event already has the caller, the
/// method, the path, the query and the status. Thread-safe.
package final class AuditNote: Sendable {
    private let state = Guarded<(tenant: TenantName?, detail: String)>((nil, ""))

    var tenant: TenantName? { state.withLock { $0.tenant } }
    var detail: String { state.withLock { $0.detail } }

    package func note(_ tenant: TenantName) { state.withLock { $0.tenant = tenant } }

    /// Says what was changed, if only the body or a header names it. It must not contain a secret.
    package func describe(_ detail: String) { state.withLock { $0.detail = detail } }
}
