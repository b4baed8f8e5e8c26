import Base
import NIOCore

/// The connections of one HTTP listener. Shared by threads.
///
/// Above `AdminOptions.connectionsMax`, a new connection replaces an idle one, so that a health
/// check never waits for other clients to leave. A connection is idle unless a request on it is
/// being handled. The listener stops accepting at `AdminLimits.connectionsExcessMax` more.
final class OpenConnections: Sendable {
    private struct Entry {
        let channel: any Channel
        /// The address of the socket's peer; empty for a Unix socket.
        let peer: String
        /// Nil while a request is being handled.
        var idleSince: NIODeadline?
    }

    private struct State {
        var entries: [ObjectIdentifier: Entry] = [:]
        var nextLogTime = NIODeadline.distantPast

        /// Removes the connection that has been idle longest, of the peer with the most idle ones.
        mutating func evict(sparing spared: ObjectIdentifier) -> Entry? {
            let idle = entries.filter { $0.value.idleSince != nil && $0.key != spared }
            var counts: [String: Int] = [:]
            for entry in idle.values { counts[entry.peer, default: 0] += 1 }
            let most = counts.values.max()
            let oldest = idle.filter { counts[$0.value.peer] == most }.min {
                $0.value.idleSince ?? .distantFuture < $1.value.idleSince ?? .distantFuture
            }
            return oldest.flatMap { entries.removeValue(forKey: $0.key) }
        }
    }

    private static let logInterval = TimeAmount.seconds(10)

    private let state = Guarded(State())
    private let options: AdminOptions
    private let admin: AdminState

    init(_ options: AdminOptions, state: AdminState) {
        self.options = options
        admin = state
    }

    func add(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        let entry = Entry(
            channel: channel, peer: channel.remoteAddress?.ipAddress ?? "", idleSince: .now())
        state.withLock { $0.entries[key] = entry }
        channel.closeFuture.whenComplete { _ in self.state.withLock { $0.entries[key] = nil } }
        evict(above: options.connectionsMax, sparing: key)
    }

    /// Records that the handling of a request has begun or ended.
    func setBusy(_ isBusy: Bool, _ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        state.withLock { $0.entries[key]?.idleSince = isBusy ? nil : .now() }
        // While the listener does not accept, no new connection would make room.
        evict(above: options.connectionsMax + AdminLimits.connectionsExcessMax - 1, sparing: key)
    }

    private func evict(above limit: Int, sparing key: ObjectIdentifier) {
        let (evicted, isLogged) = state.withLock { state in
            var evicted: [Entry] = []
            while state.entries.count > limit, let idle = state.evict(sparing: key) {
                evicted.append(idle)
            }
            let isLogged = !evicted.isEmpty && .now() >= state.nextLogTime
            if isLogged { state.nextLogTime = .now() + Self.logInterval }
            return (evicted, isLogged)
        }
        guard let peer = evicted.first?.peer else { return }
        admin.countEvictedConnections(evicted.count)
        for entry in evicted { entry.channel.close(promise: nil) }
        guard isLogged else { return }
        options.logRefusal(
            "HTTP listener on \(options.address): \(options.connectionsMax) connections are open; "
                + "closing idle ones of \(peer.isEmpty ? "this host" : peer); use smaller "
                + "connection pools")
    }

    func closeAll() {
        let channels = state.withLock { $0.entries.values.map(\.channel) }
        for channel in channels { channel.close(promise: nil) }
    }
}
