import Base
import CLinux

/// One event reported by the kernel.
enum PollEvent {
    /// epoll: the socket is readable or writable, or its peer has closed.
    case ready(ConnectionID, read: Bool, write: Bool, ended: Bool)
    /// epoll: a listener has pending connections.
    case acceptable(listener: Int)
    /// io_uring: the poll request of a listener has completed or was cancelled.
    case listenerPolled(Int)
    /// io_uring: bytes were received into a provided buffer, which the loop must return.
    case received(ConnectionID, count: Int, buffer: UInt32, isLast: Bool)
    /// io_uring: the poll request that stands in for a receive has completed, so the socket can be
    /// read directly.
    case receivable(ConnectionID)
    /// io_uring: the multishot receive terminated. `result` is 0 at EOF, otherwise a negated errno.
    case receiveEnded(ConnectionID, result: Int32)
    /// io_uring: `result` is the number of bytes sent or a negated errno.
    case sent(ConnectionID, result: Int32)
    /// io_uring: a connect has succeeded or failed.
    case connecting(ConnectionID)
    /// A socket has pending datagrams. `isLast` is true if io_uring's poll request has terminated.
    case datagrams(socket: Int, isLast: Bool)
    /// io_uring: a cancel request has completed.
    case cancelEnded(ConnectionID)
    /// io_uring: the write of a `WriteRing` has completed.
    case written(result: Int32)
    /// io_uring: the poll request for the ring of the `PausePoller` has completed.
    case pausePollerReady
    /// `woken`: another thread woke the loop. `nothing`: an event that needs no handling.
    case woken
    case nothing
}

/// The kernel's readiness (epoll) or completion (io_uring) interface. The differences between the
/// two backends are handled here and in their two files. The rest of the loop is shared.
///
/// ```
///   submit   watch..., add, send...      (io_uring: prepared, submitted by the next wait)
///   wait     sleeps until an event arrives or the timeout expires
///   reap     next() until nil
/// ```
enum Poller {
    case epoll(EpollPoller)
    case uring(UringPoller)

    /// The kind of an event's target, stored in the token's top bits, above the connection index.
    enum Subject: UInt64 {
        case connection = 0
        case listener = 1
        case wake = 2
        case send = 3
        case cancel = 4
        case ignored = 5
        case connecting = 6
        case datagrams = 7
        case write = 8
        case pausePoller = 9
    }

    static func token(_ subject: Subject, _ payload: UInt64) -> UInt64 {
        subject.rawValue << 60 | payload
    }

    static func subject(of token: UInt64) -> Subject {
        guard let subject = Subject(rawValue: token >> 60) else { return .ignored }
        return subject
    }

    static func payload(of token: UInt64) -> UInt64 { token & (1 << 60 - 1) }

    /// Returns the poller to use for the requested `kind`. If `automatic` falls back to epoll, also
    /// returns the reason.
    package static func resolve(
        _ kind: PollerKind
    ) throws(LoopError) -> (kind: PollerKind, reason: String?) {
        switch kind {
        case .epoll: return (.epoll, nil)
        case .uring:
            if let reason = UringPoller.probe() {
                throw .pollerUnavailable(.uring, reason: reason)
            }
            return (.uring, nil)
        case .automatic:
            if let reason = UringPoller.probe() { return (.epoll, reason) }
            return (.uring, nil)
        }
    }

    /// Opens a poller for the calling thread.
    init(_ kind: PollerKind, _ options: LoopOptions) throws(LoopError) {
        switch kind {
        case .epoll, .automatic:
            self = .epoll(try EpollPoller(eventsPerTurn: options.eventsPerTurn))
        case .uring: self = .uring(try UringPoller(options: options))
        }
    }

    var kind: PollerKind {
        switch self {
        case .epoll: .epoll
        case .uring: .uring
        }
    }

    func watchWake(_ descriptor: Int32) {
        switch self {
        case .epoll(let poller): poller.watchWake(descriptor)
        case .uring(let poller): poller.watchWake(descriptor)
        }
    }

    /// Like `watchWake`, but returns false if the kernel lacks the resources.
    func tryWatchWake(_ descriptor: Int32) -> Bool {
        if case .epoll(let poller) = self { return poller.tryWatchWake(descriptor) }
        watchWake(descriptor)
        return true
    }

    /// Returns zero, or a negated errno if the kernel lacks the resources to watch another socket.
    func watchListener(_ descriptor: Int32, number: Int) -> Int32 {
        switch self {
        case .epoll(let poller): return poller.watchListener(descriptor, number: number)
        case .uring(let poller):
            poller.watchListener(descriptor, number: number)
            return 0
        }
    }

    func unwatchListener(_ descriptor: Int32, number: Int) {
        switch self {
        case .epoll(let poller): poller.unwatch(descriptor)
        case .uring(let poller): poller.unwatchListener(number: number)
        }
    }

    /// Reports an event whenever datagrams arrive on the socket, until the poller is closed.
    func watchDatagrams(_ descriptor: Int32, number: Int) {
        switch self {
        case .epoll(let poller): poller.watchDatagrams(descriptor, number: number)
        case .uring(let poller): poller.watchDatagrams(descriptor, number: number)
        }
    }

    /// Sleeps for at most `nanoseconds`. A negative value waits indefinitely, and zero only polls.
    func wait(_ nanoseconds: Int64) {
        switch self {
        case .epoll(let poller): poller.wait(nanoseconds)
        case .uring(let poller): poller.wait(nanoseconds)
        }
    }

    /// The next event that `wait` found, or nil.
    func next() -> PollEvent? {
        switch self {
        case .epoll(let poller): poller.next()
        case .uring(let poller): poller.next()
        }
    }

    func close() {
        switch self {
        case .epoll(let poller): poller.close()
        case .uring(let poller): poller.close()
        }
    }
}
