import Base
import NIOCore

/// The connections of one HTTP listener. Shared by threads.
///
/// ```
///   accepted ──> new ───first head──> queued ──> busy <──> idle
///                                                 ↑↓
///                                               parked
/// ```
/// Above `AdminOptions.connectionsMax`, a connection replaces an idle one, so that a health
/// check never waits for other clients to leave. The listener stops accepting at
/// `AdminLimits.connectionsExcessMax` more, or while that many are queued for a task.
///
/// New, queued and parked connections count towards neither of the first two limits. A connection
/// is parked while it has an entry in the `RequestTable`. That table also bounds the new ones,
/// which clients open by the hundred before they write to any. Further ones begin as idle, and the
/// oldest become idle when MQTT clients or the table's entries need their descriptors.
final class OpenConnections: Sendable {
    private struct Entry {
        let channel: any Channel
        /// The address of the socket's peer; empty for a Unix socket.
        let peer: String
        /// Nil while a request is being handled.
        var idleSince: NIODeadline?
        var isInputClosed = false

        func isIdleLonger(than other: Entry) -> Bool {
            idleSince ?? .distantFuture < other.idleSince ?? .distantFuture
        }
    }

    private struct Parked {
        var entry: Entry
        let request: WaitingRequest
        var hasResponded = false
    }

    private struct State {
        /// The idle and the busy connections.
        var entries: [ObjectIdentifier: Entry] = [:]
        var new: [ObjectIdentifier: Entry] = [:]
        var queued: [ObjectIdentifier: Entry] = [:]
        var parked: [ObjectIdentifier: Parked] = [:]
        /// The parked connections whose input has ended, oldest first.
        var halfClosed: [RequestTable.Owner: [ObjectIdentifier]] = [:]
        /// Set while the listener does not accept.
        var pausedListener: (any Channel)?
        var nextLogTime = NIODeadline.distantPast
        var isLoanReviewScheduled = false

        /// Removes the connection that has been idle longest, of the peer with the most idle ones.
        mutating func evict(sparing spared: ObjectIdentifier) -> Entry? {
            let idle = entries.filter { $0.value.idleSince != nil && $0.key != spared }
            var counts: [String: Int] = [:]
            for entry in idle.values { counts[entry.peer, default: 0] += 1 }
            let most = counts.values.max()
            let oldest = idle.filter { counts[$0.value.peer] == most }.min {
                $0.value.isIdleLonger(than: $1.value)
            }
            return oldest.flatMap { entries.removeValue(forKey: $0.key) }
        }

        func hasRoom(_ options: AdminOptions) -> Bool {
            entries.count < options.connectionsMax + AdminLimits.connectionsExcessMax
                && queued.count < AdminLimits.connectionsExcessMax
        }

        mutating func unpark(_ key: ObjectIdentifier) -> Parked? {
            guard let found = parked.removeValue(forKey: key) else { return nil }
            let owner = found.request.owner
            if found.entry.isInputClosed { halfClosed[owner]?.removeAll { $0 == key } }
            if halfClosed[owner]?.isEmpty == true { halfClosed[owner] = nil }
            return found
        }

        /// Notes that the input of a parked connection has ended. Returns a request to give up.
        mutating func addHalfClosed(_ key: ObjectIdentifier, limit: Int) -> WaitingRequest? {
            guard let owner = parked[key]?.request.owner else { return nil }
            halfClosed[owner, default: []].append(key)
            guard (halfClosed[owner]?.count ?? 0) > limit else { return nil }
            let oldest = halfClosed[owner]?.removeFirst()
            return oldest.flatMap { parked[$0]?.request }
        }
    }

    private static let logInterval = TimeAmount.seconds(10)
    /// MQTT clients may wait this long for a descriptor that a new connection has borrowed.
    private static let loanReviewInterval = TimeAmount.milliseconds(20)

    private let state = Guarded(State())
    private let options: AdminOptions
    private let admin: AdminState

    init(_ options: AdminOptions, state: AdminState) {
        self.options = options
        admin = state
    }

    /// Whether the listener may accept. If not, it resumes reading when there is room.
    func accepts(on listener: any Channel) -> Bool {
        state.withLock { state in
            let hasRoom = state.hasRoom(options)
            state.pausedListener = hasRoom ? nil : listener
            return hasRoom
        }
    }

    /// How much a connection may send, and still count as new.
    var newConnectionBytes: Int {
        options.tls == nil ? AdminLimits.newConnectionBytes : AdminLimits.newTLSConnectionBytes
    }

    func add(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        let entry = Entry(
            channel: channel, peer: channel.remoteAddress?.ipAddress ?? "", idleSince: .now())
        let isNew = admin.requests.addNewConnection(bytes: newConnectionBytes)
        state.withLock { state in
            if isNew { state.new[key] = entry } else { state.entries[key] = entry }
        }
        channel.closeFuture.whenComplete { _ in self.remove(key) }
        evict(above: options.connectionsMax, sparing: key)
        scheduleLoanReview(on: channel.eventLoop)
    }

    private func takeNew(_ key: ObjectIdentifier, from state: inout State) -> Entry? {
        guard let entry = state.new.removeValue(forKey: key) else { return nil }
        admin.requests.removeNewConnection(bytes: newConnectionBytes)
        return entry
    }

    /// Makes a connection idle if it is still new after more than `newConnectionBytes`.
    func inputExceeded(_ channel: any Channel) { makeIdleIfNew(ObjectIdentifier(channel)) }

    private func makeIdleIfNew(_ key: ObjectIdentifier) {
        let wasNew = state.withLock { state in
            guard let entry = takeNew(key, from: &state) else { return false }
            state.entries[key] = entry
            return true
        }
        if wasNew { evict(above: options.connectionsMax, sparing: key) }
    }

    private func remove(_ key: ObjectIdentifier) {
        let parked = state.withLock { state in
            _ = takeNew(key, from: &state)
            state.entries[key] = nil
            state.queued[key] = nil
            return state.unpark(key)
        }
        parked?.request.hangUp()
        resumeAccepting()
    }

    /// Keeps a connection from being replaced before a task has seen its first request.
    func headArrived(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        state.withLock { state in
            if let entry = takeNew(key, from: &state) ?? state.entries.removeValue(forKey: key) {
                state.queued[key] = entry
            }
        }
        resumeAccepting()
    }

    /// Records that the handling of a request has begun or ended.
    func setBusy(_ isBusy: Bool, _ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        let isFirst = state.withLock { state in
            let isFirst = state.queued[key] != nil
            if isBusy, let entry = state.queued.removeValue(forKey: key) ?? state.unpark(key)?.entry
            {
                state.entries[key] = entry
            }
            state.entries[key]?.idleSince = isBusy ? nil : .now()
            return isFirst
        }
        // While the listener does not accept, no new connection would make room.
        let excess = isFirst ? 0 : AdminLimits.connectionsExcessMax - 1
        evict(above: options.connectionsMax + excess, sparing: key)
        resumeAccepting()
    }

    // MARK: Waiting requests

    /// Exempts a busy connection from the listener's limits, until its next request.
    func park(_ channel: any Channel, for request: WaitingRequest) {
        let key = ObjectIdentifier(channel)
        let gone = state.withLock { state -> WaitingRequest? in
            guard let entry = state.entries.removeValue(forKey: key) else { return request }
            state.parked[key] = Parked(entry: entry, request: request)
            guard entry.isInputClosed else { return nil }
            return state.addHalfClosed(key, limit: admin.requests.limits.halfClosedMax)
        }
        gone?.hangUp()
        resumeAccepting()
    }

    func inputClosed(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        let gone = state.withLock { state -> WaitingRequest? in
            state.entries[key]?.isInputClosed = true
            state.new[key]?.isInputClosed = true
            state.queued[key]?.isInputClosed = true
            guard state.parked[key]?.entry.isInputClosed == false else { return nil }
            state.parked[key]?.entry.isInputClosed = true
            return state.addHalfClosed(key, limit: admin.requests.limits.halfClosedMax)
        }
        gone?.hangUp()
    }

    /// Records that a response has been passed to the channel.
    func responded(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        guard let request = state.withLock({ $0.parked[key]?.request }) else { return }
        // The writes come first on the event loop.
        channel.eventLoop.execute {
            self.state.withLock { state in
                if state.parked[key]?.request === request { state.parked[key]?.hasResponded = true }
            }
            self.reviewOutput(channel)
        }
    }

    /// Releases the memory that is counted for a response, as far as the socket has taken it.
    func reviewOutput(_ channel: any Channel) {
        guard let parked = state.withLock({ $0.parked[ObjectIdentifier(channel)] }),
            parked.hasResponded
        else { return }
        parked.request.respond(isWritten: channel.isWritable)
    }

    // MARK: Making room

    private func resumeAccepting() {
        let listener = state.withLock { $0.hasRoom(options) ? $0.pausedListener.take() : nil }
        listener?.read()
    }

    /// The timer runs only while there are new connections.
    private func scheduleLoanReview(on eventLoop: any EventLoop) {
        let isDue = state.withLock {
            !$0.new.isEmpty && !exchange(&$0.isLoanReviewScheduled, with: true)
        }
        guard isDue else { return }
        eventLoop.scheduleTask(in: Self.loanReviewInterval) {
            self.state.withLock { $0.isLoanReviewScheduled = false }
            self.returnNeededDescriptors()
            self.scheduleLoanReview(on: eventLoop)
        }
    }

    private func returnNeededDescriptors() {
        guard admin.requests.hasTooManyNewConnections else { return }
        let oldestFirst = state.withLock { $0.new }.sorted { $0.value.isIdleLonger(than: $1.value) }
        for (key, _) in oldestFirst {
            makeIdleIfNew(key)
            guard admin.requests.hasTooManyNewConnections else { return }
        }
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
        let channels = state.withLock { state in
            [state.entries, state.new, state.queued].flatMap { $0.values.map(\.channel) }
                + state.parked.values.map(\.entry.channel)
        }
        for channel in channels { channel.close(promise: nil) }
    }
}
