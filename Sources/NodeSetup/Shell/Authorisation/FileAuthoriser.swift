import Base
import Policy

/// Authorizes clients by the rules of a rule file. The rules can be reloaded while clients are
/// connected.
package final class FileAuthoriser: Authoriser {
    /// The maximum number of compiled permission sets cached for sharing.
    package static let sharedMax = 4_096

    private struct Contents {
        var table: AccessTable
        var shared = TenantDividedCache<[Int], CompiledPermissions>(
            countMax: FileAuthoriser.sharedMax)
    }

    private let contents: Guarded<Contents>
    private let published = AtomicCells(count: 1)

    package init(_ table: AccessTable) {
        contents = Guarded(Contents(table: table))
        published.publish(0, 1)
    }

    package var epoch: UInt64 { published.acquire(0) }

    /// Installs reloaded rules. The loops detect the change through `epoch`.
    package func reload(_ table: AccessTable) {
        contents.withLock { $0 = Contents(table: table) }
        published.add(0, 1)
    }

    package func permissions(for client: ClientIdentity) -> Permissions {
        if client.isSuperuser { return .everything }
        return .compiled(compiled(for: client))
    }

    package func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        client.isSuperuser
            ? .allowed(needsDeliveryCheck: false)
            : compiled(for: client).judge(action, of: client)
    }

    private func compiled(for client: ClientIdentity) -> CompiledPermissions {
        contents.withLock { contents in
            let key = contents.table.selection(for: client)
            if let known = contents.shared.value(for: key, of: client.tenant) { return known }
            let compiled = contents.table.permissions(selection: key)
            contents.shared.insert(compiled, for: key, of: client.tenant)
            return compiled
        }
    }
}

/// Allows everything. Used when no rule file is configured.
package struct OpenAuthoriser: Authoriser {
    package init() {}

    package var epoch: UInt64 { 1 }

    package func permissions(for client: ClientIdentity) -> Permissions { .everything }

    package func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? { .allowed(needsDeliveryCheck: false) }
}
