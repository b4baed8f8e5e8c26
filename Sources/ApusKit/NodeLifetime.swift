import Base
import EventLoops
import NodeRuntime
import NodeServices

/// Carries requests to stop an embedded node to its loops, and its end to the waiting tasks.
///
/// Shared by all threads. A node is starting, then running, then over; it may skip running.
final class NodeLifetime: Sendable {
    private struct State {
        /// Set before the node begins to wait for anything.
        var gateway: AdminGateway?
        /// Set while the node is running.
        var running: (handle: NodeHandle, drainTimeout: Duration)?
        /// The first reason to stop.
        var reason: ApusNode.StopReason?
        var waiters: [CheckedContinuation<ApusNode.StopReason, Never>] = []
    }

    private let state = Guarded(State())
    /// Opened under the lock of `state`, when the node has released everything.
    private let over = Latch()

    var reason: ApusNode.StopReason? { state.withLock { $0.reason } }

    /// Nil once the node is over.
    var gateway: AdminGateway? { state.withLock { $0.gateway } }

    /// Called before the start. Cancels it if a stop has already been requested.
    func prepare(_ gateway: AdminGateway) {
        state.withLock { state in
            state.gateway = gateway
            if state.reason != nil { gateway.cancelStart() }
        }
    }

    /// Called when the node serves clients. Stops it if that was requested during the start.
    func run(_ handle: NodeHandle, drainTimeout: Duration) {
        state.withLock { state in
            state.running = (handle, drainTimeout)
            if state.reason != nil { handle.stop() }
        }
    }

    /// Asks the node to stop. Does not block, so a loop may call it.
    func end(_ reason: ApusNode.StopReason, isGraceful: Bool) {
        let (isFirst, running) = state.withLock { state in
            defer { state.reason = state.reason ?? reason }
            if state.running == nil { state.gateway?.cancelStart() }
            return (state.reason == nil, state.running)
        }
        guard let (handle, drainTimeout) = running else { return }
        guard isGraceful else { return handle.stop() }
        guard isFirst else { return }
        handle.drain()
        let hasTimeout = DetachedThread.start(name: "apus-drain") { [over] in
            if !ThreadPause.wait(for: over, within: drainTimeout) { handle.stop() }
        }
        if !hasTimeout { handle.stop() }
    }

    func wake() { state.withLock { $0.running }?.handle.wake() }

    /// Called once, when the node has released everything.
    func finish() {
        let (reason, waiters) = state.withLock { state in
            over.open()
            (state.gateway, state.running) = (nil, nil)
            return (state.reason ?? .requested, exchange(&state.waiters, with: []))
        }
        for waiter in waiters { waiter.resume(returning: reason) }
    }

    func waitUntilOver() async -> ApusNode.StopReason {
        await withCheckedContinuation { waiter in
            let reason = state.withLock { state -> ApusNode.StopReason? in
                if over.hasOpened { return state.reason ?? .requested }
                state.waiters.append(waiter)
                return nil
            }
            if let reason { waiter.resume(returning: reason) }
        }
    }
}
