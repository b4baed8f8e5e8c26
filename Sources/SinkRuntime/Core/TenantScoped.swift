import Policy
import Sinks

/// A topic or a client ID together with its tenant. In a sink for all tenants, equal names of two
/// tenants have nothing to do with each other.
struct TenantScoped: Hashable {
    fileprivate let name: [UInt8]
    /// Nil in a sink that has one tenant.
    fileprivate let tenant: TenantName?
}

extension SinkMessage {
    var scopedTopic: TenantScoped { scoped(topic) }
    var scopedPublisher: TenantScoped { scoped(clientID) }

    /// In a sink for all tenants, an operator needs the tenant to find the message.
    func naming(tenantIn reason: String) -> String {
        id.tenant.map { "tenant '\($0)': \(reason)" } ?? reason
    }

    private func scoped(_ name: [UInt8]) -> TenantScoped {
        TenantScoped(name: name, tenant: id.tenant)
    }
}
