import Base
import CLinux

/// One event reported by the kernel.
enum PollEvent {
    /// The socket is readable or writable, or its peer has closed.
    case ready(ConnectionID, read: Bool, write: Bool, ended: Bool)
    /// A listener has pending connections.
    case acceptable(listener: Int)
    case datagrams(socket: Int)
    /// The write of a `WriteRing` has completed.
    case written
    /// Another thread woke the loop.
    case woken
}

/// A loop's epoll set, and with `PollerKind.uring` the ring that batches its reads and sends.
///
/// Connections are edge-triggered and registered once for reading and writing, so pausing,
/// backpressure and closing need no system call. Listeners are level-triggered, because accepting
/// is bounded per turn. The wake descriptor is edge-triggered and never read: every write to it
/// produces an edge.
///
/// A deferred connection is in a second set, which is polled after each sleep. Its events therefore
/// wake no thread.
///
/// No socket request outlives a turn, so any thread can run the next one: see `Carrier`. The struct
/// is a handle to manually managed memory. It is owned by one loop.
struct Poller {
    private struct State {
        var descriptor: Int32
        /// The events that `wait` has found, until `takeEvents`.
        var count: Int32
        var limit: Int32
        /// A second set, on which no thread sleeps, or -1 until a connection is deferred.
        var deferredSet: Int32 = -1
        var deferredCount = 0
    }

    /// The kind of an event's target, stored in the token's top bits, above the connection index.
    private enum Subject: UInt64 {
        case connection, listener, wake, datagrams, write

        func token(_ payload: UInt64 = 0) -> UInt64 { rawValue << 60 | payload }
    }

    /// EPOLLET, which does not fit the signed constants of the header.
    private static var edge: UInt32 { 1 << 31 }
    private static var connectionInterest: UInt32 {
        UInt32(APUS_EPOLL_READ | APUS_EPOLL_WRITE | APUS_EPOLL_READ_HANGUP) | edge
    }

    /// The longest sleep while a connection is deferred, in nanoseconds.
    private static var deferredSleepMax: Int64 { 1_000_000 }

    let ring: SocketRing?
    private let state: UnsafeMutablePointer<State>
    private let events: UnsafeMutablePointer<apus_ready>

    /// Opens `count` pollers of one kind. If `automatic` falls back to epoll, also returns why.
    static func open(
        _ count: Int, _ options: LoopOptions
    ) throws(LoopError) -> (pollers: [Poller], reason: String?) {
        guard options.poller != .epoll else { return (try open(count, .epoll, options), nil) }
        do throws(LoopError) {
            if let reason = SocketRing.probe() { throw .pollerUnavailable(.uring, reason: reason) }
            return (try open(count, .uring, options), nil)
        } catch {
            guard options.poller == .automatic, case .pollerUnavailable(_, let reason) = error
            else { throw error }
            return (try open(count, .epoll, options), reason)
        }
    }

    private static func open(
        _ count: Int, _ kind: PollerKind, _ options: LoopOptions
    ) throws(LoopError) -> [Poller] {
        var pollers: [Poller] = []
        do {
            for _ in 0..<count { pollers.append(try Poller(kind, options)) }
        } catch {
            for poller in pollers { poller.close() }
            throw error
        }
        return pollers
    }

    init(_ kind: PollerKind, _ options: LoopOptions) throws(LoopError) {
        ring = kind == .uring ? try SocketRing(entries: options.uringEntries) : nil
        let descriptor = apus_epoll_create()
        guard descriptor >= 0 else {
            ring?.close()
            throw .cannotStart(reason: "epoll: " + System.describe(-descriptor))
        }
        let limit = min(options.eventsPerTurn, ring == nil ? 512 : SocketRing.eventsPerTurn)
        state = .allocate(capacity: 1)
        state.initialize(to: State(descriptor: descriptor, count: 0, limit: Int32(limit)))
        events = .allocate(capacity: limit)
    }

    var kind: PollerKind { ring == nil ? .epoll : .uring }
    /// Readable while the set has events.
    var descriptor: Int32 { state.pointee.descriptor }
    /// The most events that one `wait` finds in the first set. It leaves room for the second.
    var eventsMax: Int { Int(state.pointee.limit - (isDeferring ? state.pointee.limit / 4 : 0)) }
    var isDeferring: Bool { state.pointee.deferredCount > 0 }

    func close() {
        ring?.close()
        System.close(state.pointee.descriptor)
        if state.pointee.deferredSet >= 0 { System.close(state.pointee.deferredSet) }
        state.deallocate()
        events.deallocate()
    }

    // MARK: Watching

    func watchWake(_ descriptor: Int32) {
        let result = add(descriptor, UInt32(APUS_EPOLL_READ) | Self.edge, Subject.wake.token())
        if result < 0 { exitProcess(because: "epoll_ctl: \(System.describe(-result))") }
    }

    /// Returns zero or a negated errno.
    func watchDatagrams(_ descriptor: Int32, number: Int) -> Int32 {
        let token = Subject.datagrams.token(UInt64(number))
        return add(descriptor, UInt32(APUS_EPOLL_READ) | Self.edge, token)
    }

    /// Returns zero, or a negated errno if the kernel lacks the resources to watch another socket.
    func watchListener(_ descriptor: Int32, number: Int) -> Int32 {
        add(descriptor, UInt32(APUS_EPOLL_READ), Subject.listener.token(UInt64(number)))
    }

    /// False if the kernel has no memory for another socket.
    func watchConnection(_ descriptor: Int32, _ id: ConnectionID) -> Bool {
        add(descriptor, Self.connectionInterest, Subject.connection.token(id.rawValue)) == 0
    }

    /// Moves a connection to the second set. False if the kernel lacks the resources for that.
    func beginDeferral(_ descriptor: Int32, _ id: ConnectionID) -> Bool {
        if state.pointee.deferredSet < 0 { state.pointee.deferredSet = apus_epoll_create() }
        let (set, token) = (state.pointee.deferredSet, Subject.connection.token(id.rawValue))
        guard set >= 0, apus_epoll_add(set, descriptor, Self.connectionInterest, token) == 0 else {
            return false
        }
        unwatch(descriptor)
        state.pointee.deferredCount += 1
        return true
    }

    /// Moves it back. False if the kernel has no memory, and the connection is in neither set.
    func endDeferral(_ descriptor: Int32, _ id: ConnectionID) -> Bool {
        let result = apus_epoll_remove(state.pointee.deferredSet, descriptor)
        if result < 0 { System.check(-result, "epoll_ctl") }
        state.pointee.deferredCount -= 1
        return watchConnection(descriptor, id)
    }

    /// Reports `written` while the ring holds a completion. False if the kernel has no memory.
    func watchWrites(ring descriptor: Int32) -> Bool {
        add(descriptor, UInt32(APUS_EPOLL_READ), Subject.write.token()) == 0
    }

    func unwatch(_ descriptor: Int32) {
        let result = apus_epoll_remove(state.pointee.descriptor, descriptor)
        if result < 0 { System.check(-result, "epoll_ctl") }
    }

    private func add(_ descriptor: Int32, _ interest: UInt32, _ token: UInt64) -> Int32 {
        let result = apus_epoll_add(state.pointee.descriptor, descriptor, interest, token)
        if result < 0 { System.check(-result, "epoll_ctl") }
        return result
    }

    // MARK: Waiting

    /// Sleeps for at most `nanoseconds`. A negative value waits indefinitely, and zero only polls.
    func wait(_ nanoseconds: Int64) {
        // Events that were not taken come first, because an edge is reported only once.
        guard state.pointee.count == 0 else { return }
        collect(from: state.pointee.descriptor, upTo: Int32(eventsMax), sleepTime(nanoseconds))
        if isDeferring { collect(from: state.pointee.deferredSet, upTo: state.pointee.limit, 0) }
    }

    /// Like `wait`, for a caller that knows that only deferred connections can have events.
    func pollDeferred() {
        guard state.pointee.count == 0 else { return }
        collect(from: state.pointee.deferredSet, upTo: state.pointee.limit, 0)
    }

    /// Shortens a sleep to what deferred connections can wait.
    func sleepTime(_ nanoseconds: Int64) -> Int64 {
        guard isDeferring else { return nanoseconds }
        return nanoseconds < 0 ? Self.deferredSleepMax : min(nanoseconds, Self.deferredSleepMax)
    }

    @inline(__always)
    private func collect(from set: Int32, upTo limit: Int32, _ nanoseconds: Int64) {
        let known = state.pointee.count
        guard known < limit else { return }
        let count = apus_epoll_wait(set, events + Int(known), limit - known, nanoseconds)
        if count < 0, -count != System.interrupted { System.check(-count, "epoll_wait") }
        state.pointee.count += max(count, 0)
    }

    /// Returns the number of events that `wait` has found. The caller must handle them all.
    func takeEvents() -> Int { Int(exchange(&state.pointee.count, with: 0)) }

    /// Whether `wait` has found anything but `woken`. That event alone is discarded.
    func keepsEvents() -> Bool {
        if state.pointee.count == 1, events[0].token == Subject.wake.token() {
            state.pointee.count = 0
        }
        return state.pointee.count > 0
    }

    @inline(__always)
    func event(at position: Int) -> PollEvent {
        let event = events[position]
        let payload = event.token & (1 << 60 - 1)
        switch Subject(rawValue: event.token >> 60) {
        case .connection:
            let ended = UInt32(APUS_EPOLL_ERROR | APUS_EPOLL_HANGUP | APUS_EPOLL_READ_HANGUP)
            let readable = ended | UInt32(APUS_EPOLL_READ)
            return .ready(
                ConnectionID(rawValue: payload), read: event.events & readable != 0,
                write: event.events & UInt32(APUS_EPOLL_WRITE) != 0,
                ended: event.events & ended != 0)
        case .listener: return .acceptable(listener: Int(payload))
        case .datagrams: return .datagrams(socket: Int(payload))
        case .write: return .written
        case .wake, nil: return .woken
        }
    }
}
