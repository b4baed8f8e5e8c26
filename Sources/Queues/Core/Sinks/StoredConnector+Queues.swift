import Inbox
import NodeAPI
import Policy

/// The names of the queues of a sink or source.
extension StoredConnector {
    package var queues: [AdminSessionName] {
        (0..<partitions).map {
            AdminSessionName(
                tenant: homeTenant,
                clientID: SinkQueueID.partition($0, of: partitions, origin: origin))
        }
    }

    package var deadLetterQueue: AdminSessionName {
        AdminSessionName(tenant: homeTenant, clientID: SinkQueueID.deadLetters(origin: origin))
    }

    /// A tenant's queue in a sink for all tenants.
    package func queue(of tenant: TenantName) -> AdminSessionName {
        AdminSessionName(tenant: tenant, clientID: tenantQueueID)
    }

    /// Only a sink for all tenants has other dead letters for each tenant.
    package func deadLetterQueue(of tenant: TenantName) -> AdminSessionName {
        allTenants == nil
            ? deadLetterQueue : AdminSessionName(tenant: tenant, clientID: tenantLettersID)
    }

    /// The partition that reads a tenant's queue in a sink for all tenants.
    package func partition(ofTenant tenant: TenantName) -> Int { partition(of: tenant.bytes) }

    package func partition(of topic: [UInt8]) -> Int {
        topic.withUnsafeBytes { SinkQueueID.partition(of: $0, among: partitions) }
    }

    /// The client ID with which it publishes.
    package var publisher: [UInt8] { role == .sink ? origin : Array("$source/\(name)".utf8) }

    /// The publisher in the dead letters of what it has received.
    package var inboundPublisher: [UInt8] { Array("$\(role)/\(name)".utf8) }

    package var subject: String { "\(role) '\(name)'" }
}
