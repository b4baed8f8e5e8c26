import Base
import NodeServices
import Sinks

/// Finds out whether this node can connect to the other system of a sink or source, without making
/// the caller wait. At most one thread probes at a time, and only while someone asks.
final class ReachabilityProbe: Sendable {
    private struct State {
        var isRunning = false
        var last: (addresses: [RemoteAddress], isReachable: Bool, at: Instant)?
    }

    /// Outlasts the pause and the next probe, so that regular callers always have a result.
    private static let resultLifetime = SinkLimits.probeTime * 3

    private let state = Guarded(State())
    private let runtime: any ServiceRuntime

    init(_ runtime: any ServiceRuntime) { self.runtime = runtime }

    /// Nil until there is a recent result.
    func reaches(_ addresses: [RemoteAddress]) -> Bool? {
        guard !addresses.isEmpty else { return nil }
        return state.withLock { state in
            let last = state.last?.addresses == addresses ? state.last : nil
            let age = last.map { runtime.now - $0.at } ?? SinkLimits.probeTime
            if age >= SinkLimits.probeTime, !state.isRunning {
                state.isRunning = runtime.start(name: "apus-probe") { self.probe(addresses) }
                if age > Self.resultLifetime { state.last = nil }
            }
            return state.last == nil ? nil : last?.isReachable
        }
    }

    private func probe(_ addresses: [RemoteAddress]) {
        let isReachable = addresses.contains {
            runtime.reaches($0.host, port: $0.port, within: SinkLimits.probeTime)
        }
        state.withLock { $0 = State(last: (addresses, isReachable, runtime.now)) }
    }
}
