import Base
import Policy

/// Lets the searches of a node work one page at a time, with the tenants in rotation.
/// However many run, they then take one processor, and one page of a range's time.
///
/// Any thread may use it. The API's limit on requests bounds the searches that wait.
package final class SearchTurns: Sendable {
    private struct State {
        var holder: (any Wakeup)?
        var heldUntil = Instant.zero
        /// The tenant that is next comes first. Each has at least one search.
        var lines: [(tenant: TenantName, searches: [any Wakeup])] = []

        mutating func pass(now: Instant) {
            holder = nil
            guard !lines.isEmpty else { return }
            var line = lines.removeFirst()
            holder = line.searches.removeFirst()
            heldUntil = now + SearchTurns.turnMax
            if !line.searches.isEmpty { lines.append(line) }
            holder?.signal()
        }
    }

    /// A longer turn waits for a range that does not respond, which must not stop other searches.
    private static var turnMax: Duration { .milliseconds(100) }

    private let state = Guarded(State())
    private let runtime: any ServiceRuntime

    init(_ runtime: any ServiceRuntime) { self.runtime = runtime }

    /// Waits for the tenant's turn, and runs `body` in it.
    package func take<Value, Failure>(for tenant: TenantName, _ body: () throws(Failure) -> Value)
        throws(Failure) -> Value
    {
        let search = runtime.makeWakeup()
        state.withLock { state in
            if let index = state.lines.firstIndex(where: { $0.tenant == tenant }) {
                state.lines[index].searches.append(search)
            } else {
                state.lines.append((tenant, [search]))
            }
        }
        while search.count == 0 {
            let end = state.withLock { state in
                let now = runtime.now
                if state.holder == nil || now >= state.heldUntil { state.pass(now: now) }
                return state.heldUntil
            }
            search.wait(after: 0, until: end)
        }
        defer { state.withLock { if $0.holder === search { $0.pass(now: runtime.now) } } }
        return try body()
    }
}
