import Base

/// Holds the context for a listener's new connections. A reload replaces the context. The lock is
/// taken briefly for each accepted connection, and never on the data path.
package final class TLSContextStore: Sendable {
    private let state: Guarded<TLSContext>

    package init(_ context: TLSContext) { state = Guarded(context) }

    package var current: TLSContext { state.withLock { $0 } }

    /// Makes new connections use `context`, which must not be in use yet. Existing connections keep
    /// theirs. It may verify and free large CRLs, so a loop must not call it.
    /// `formerAuthorities` go on naming the CAs that `context` lists, but are not trusted.
    package func replace(with context: TLSContext, formerAuthorities: [ListedAuthority] = []) {
        context.trust?.authorities.remember(formerAuthorities)
        let former = current
        if let trust = former.trust { context.trust?.succeed(trust) }
        withExtendedLifetime(former) { state.withLock { $0 = context } }
    }
}
