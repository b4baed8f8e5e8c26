import Base

/// Logs requests that lack a valid API key, with the client's address. Thread-safe. Writes at most
/// `linesPerSecond` lines per second, and reports the number of suppressed lines in the next line.
final class RefusalLog: Sendable {
    private struct State {
        var windowEnd = Instant.zero
        var lines = 0
        var suppressed = 0
    }

    private static let linesPerSecond = 10

    private let state = Guarded(State())
    private let write: @Sendable (String) -> Void

    init(_ write: @escaping @Sendable (String) -> Void) { self.write = write }

    func note(_ route: Route, _ origin: RequestOrigin) {
        let suppressed = state.withLock { state -> Int? in
            let now = Instant.current
            if now >= state.windowEnd { (state.windowEnd, state.lines) = (now + .seconds(1), 0) }
            state.lines += 1
            if state.lines <= Self.linesPerSecond { return exchange(&state.suppressed, with: 0) }
            state.suppressed += 1
            return nil
        }
        guard let suppressed else { return }
        write(
            "API request refused: \(route.method) \(route.path) from \(origin.text) has no "
                + "valid key"
                + (suppressed == 0 ? "" : " (\(suppressed) earlier ones were not logged)"))
    }
}
