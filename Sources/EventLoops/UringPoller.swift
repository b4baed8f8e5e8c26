import Base
import CLinux

/// The io_uring poller. It uses multishot receive into provided buffers, sends through the ring,
/// polls for listeners, and one submit-and-wait per turn. The ring has a single issuer and deferred
/// task running, so completions are posted only in this loop's `wait`.
///
/// ```
///   provided buffer:  | headroom 2 KiB | received bytes ... |
/// ```
/// A connection's small buffered tail is copied into the headroom. A packet that spans two reads
/// thus becomes contiguous without copying the new bytes. The struct is a handle to manually
/// managed memory. It is owned by one loop.
///
/// It is cheaper than epoll with many ready connections, but is not available everywhere. Its
/// receive buffers have 16 KiB, because 4 KiB lost up to 25 % on batches.
struct UringPoller {
    /// No signature of the poller may name `apus_uring`. Modules that also import swift-system
    /// would then load liburing's types, which conflict with those of the kernel's header.
    private struct State {
        var uring: apus_uring
        /// The number of message headers and iovecs in use by sends that are prepared but not yet
        /// submitted.
        var messageCount: Int
        var partCount: Int
        /// The wake descriptor. Its multishot poll is re-armed whenever it terminates, until the
        /// poller closes.
        var wake: Int32
    }

    static var headroom: Int { 2048 }
    private static var messagesMax: Int { 256 }
    private static var partsMax: Int { 4096 }

    private let state: UnsafeMutablePointer<State>
    private let messages: UnsafeMutablePointer<msghdr>
    private let parts: UnsafeMutablePointer<iovec>

    /// Returns the reason why io_uring is unusable on this host, or nil if it works.
    static func probe() -> String? {
        var uring = apus_uring()
        let result = apus_uring_open(&uring, 4, 8, 2, 4096, 0)
        guard result == 0 else { return "io_uring: " + describeSetupFailure(-result) }
        defer { apus_uring_close(&uring) }
        // A seccomp filter may allow `io_uring_setup` but deny `io_uring_enter`.
        let entered = apus_uring_wait(&uring, 0)
        return entered == 0 ? nil : "io_uring_enter: " + System.describe(-entered)
    }

    private static func describeSetupFailure(_ error: Int32) -> String {
        let text = System.describe(error)
        switch error {
        case EINVAL, ENOSYS: return text + "; io_uring needs Linux 6.1 or newer"
        case ENOMEM: return text + "; raise the locked memory limit (ulimit -l)"
        case EPERM: return text + "; a seccomp filter or kernel.io_uring_disabled forbids it"
        default: return text
        }
    }

    init(options: LoopOptions) throws(LoopError) {
        state = .allocate(capacity: 1)
        state.initialize(to: State(uring: apus_uring(), messageCount: 0, partCount: 0, wake: -1))
        let result = apus_uring_open(
            &state.pointee.uring, UInt32(options.uringEntries),
            UInt32(options.uringEntries * 4), UInt32(options.uringBufferCount),
            UInt32(options.uringBufferSize), UInt32(Self.headroom))
        guard result == 0 else {
            state.deallocate()
            throw .pollerUnavailable(.uring, reason: Self.describeSetupFailure(-result))
        }
        // Otherwise one connection can fill every provided buffer before its pause takes effect.
        apus_uring_limit_receives(&state.pointee.uring, UInt32(options.readSize))
        messages = .allocate(capacity: Self.messagesMax)
        parts = .allocate(capacity: Self.partsMax)
    }

    /// Opens a ring for one write and one wake descriptor. It does not defer its completions,
    /// because another ring could not watch those. Returns nil if the kernel refuses.
    init?(entries: UInt32) {
        var uring = apus_uring()
        guard io_uring_queue_init(entries, &uring.ring, 0) == 0 else { return nil }

        state = .allocate(capacity: 1)
        state.initialize(to: State(uring: uring, messageCount: 0, partCount: 0, wake: -1))
        messages = .allocate(capacity: 1)
        parts = .allocate(capacity: 1)
    }

    func close() {
        apus_uring_close(&state.pointee.uring)
        state.deallocate()
        messages.deallocate()
        parts.deallocate()
    }

    // MARK: Submitting

    func watchWake(_ descriptor: Int32) {
        state.pointee.wake = descriptor
        makeRoom()
        apus_uring_poll(&state.pointee.uring, descriptor, Poller.token(.wake, 0))
    }

    /// Reports `pausePollerReady` once, when `other` has a completion.
    func watchCompletions(of other: UringPoller) {
        makeRoom()
        let descriptor = other.state.pointee.uring.ring.ring_fd
        apus_uring_poll_readable(&state.pointee.uring, descriptor, Poller.token(.pausePoller, 0))
    }

    func watchListener(_ descriptor: Int32, number: Int) {
        makeRoom()
        let token = Poller.token(.listener, UInt64(number))
        apus_uring_poll_readable(&state.pointee.uring, descriptor, token)
    }

    func watchDatagrams(_ descriptor: Int32, number: Int) {
        makeRoom()
        apus_uring_poll(
            &state.pointee.uring, descriptor, Poller.token(.datagrams, UInt64(number)))
    }

    func unwatchListener(number: Int) {
        makeRoom()
        apus_uring_cancel(
            &state.pointee.uring, Poller.token(.listener, UInt64(number)),
            Poller.token(.ignored, 0))
    }

    func watchConnecting(_ descriptor: Int32, _ id: ConnectionID) {
        makeRoom()
        apus_uring_poll_writable(
            &state.pointee.uring, descriptor, Poller.token(.connecting, id.rawValue))
    }

    func receive(_ descriptor: Int32, _ id: ConnectionID) {
        makeRoom()
        let token = Poller.token(.connection, id.rawValue)
        apus_uring_receive(&state.pointee.uring, descriptor, token)
    }

    /// Reports `receivable` once. The request has the token of a receive, and is cancelled like
    /// one.
    func awaitInput(_ descriptor: Int32, _ id: ConnectionID) {
        makeRoom()
        let token = Poller.token(.connection, id.rawValue)
        apus_uring_poll_readable(&state.pointee.uring, descriptor, token)
    }

    /// Cancels the connection's request of one kind.
    func cancel(_ request: Poller.Subject, of id: ConnectionID) {
        makeRoom()
        apus_uring_cancel(
            &state.pointee.uring, Poller.token(request, id.rawValue),
            Poller.token(.cancel, id.rawValue))
    }

    func send(_ descriptor: Int32, _ id: ConnectionID, _ bytes: UnsafeRawPointer, _ count: Int) {
        makeRoom()
        let token = Poller.token(.send, id.rawValue)
        apus_uring_send(&state.pointee.uring, descriptor, bytes, UInt32(count), token)
    }

    /// Returns space for the parts of one vectored send. The caller fills it in and passes it to
    /// `send(parts:)`.
    func partsForSend(max count: Int) -> UnsafeMutablePointer<iovec> {
        if state.pointee.partCount + count > Self.partsMax
            || state.pointee.messageCount == Self.messagesMax
        {
            submit()
        }
        return parts + state.pointee.partCount
    }

    func send(
        _ descriptor: Int32, _ id: ConnectionID, parts: UnsafeMutablePointer<iovec>, count: Int
    ) {
        // Make room before storing the header, because `makeRoom` may submit, which frees the
        // headers.
        makeRoom()
        let message = messages + state.pointee.messageCount
        message.initialize(to: msghdr())
        message.pointee.msg_iov = parts
        message.pointee.msg_iovlen = count
        state.pointee.messageCount += 1
        state.pointee.partCount = (parts - self.parts) + count
        let token = Poller.token(.send, id.rawValue)
        apus_uring_send_vector(&state.pointee.uring, descriptor, message, token)
    }

    /// Submits a file write at once, together with everything that is prepared.
    func submit(_ write: DirectWrite, onKernelThread: Bool) {
        makeRoom()
        apus_uring_write(
            &state.pointee.uring, write.descriptor, write.bytes.baseAddress,
            UInt32(write.bytes.count), Int64(write.offset), onKernelThread, Poller.token(.write, 0))
        submit()
    }

    private func makeRoom() {
        if apus_uring_room(&state.pointee.uring) { return }
        submit()
        invariant(
            apus_uring_room(&state.pointee.uring), "io_uring submission queue is still full")
    }

    /// Submits the prepared requests.
    func submit() {
        let result = apus_uring_submit(&state.pointee.uring)
        if result < 0 { System.check(-result, "io_uring_enter") }
        state.pointee.messageCount = 0
        state.pointee.partCount = 0
    }

    // MARK: Waiting and reaping

    func wait(_ nanoseconds: Int64, events: UInt32 = 1) {
        // Do not sleep while completions from the last turn are unhandled.
        let hasMore = apus_uring_has_completion(&state.pointee.uring)
        let result = apus_uring_wait_for(&state.pointee.uring, events, hasMore ? 0 : nanoseconds)
        if result < 0 { System.check(-result, "io_uring_enter") }
        state.pointee.messageCount = 0
        state.pointee.partCount = 0
    }

    func next() -> PollEvent? {
        var completion = apus_completion()
        guard apus_uring_next(&state.pointee.uring, &completion) else { return nil }
        return event(for: completion)
    }

    /// Whether the kernel holds completions that did not fit into the queue.
    var hasOverflow: Bool { io_uring_cq_has_overflow(&state.pointee.uring.ring) }

    /// Takes a connection's next receive or send completion out of the queue, where `next` will
    /// find `nothing` in its place. `position` counts the completions that were searched already.
    func takeEvent(of id: ConnectionID, from position: inout UInt32) -> PollEvent? {
        let receive = Poller.token(.connection, id.rawValue)
        let send = Poller.token(.send, id.rawValue)
        let count = io_uring_cq_ready(&state.pointee.uring.ring)
        let queue = state.pointee.uring.ring.cq
        let head = queue.khead.pointee
        let mask = queue.kring_mask.pointee
        while position < count {
            let entry = queue.cqes + Int((head &+ position) & mask)
            position += 1
            let token = entry.pointee.user_data
            guard token == receive || token == send else { continue }
            let completion = apus_completion(
                token: token, result: entry.pointee.res, flags: entry.pointee.flags)
            entry.pointee.user_data = Poller.token(.ignored, 0)
            entry.pointee.flags = 0
            return event(for: completion)
        }
        return nil
    }

    @inline(__always)
    private func event(for completion: apus_completion) -> PollEvent {
        let payload = Poller.payload(of: completion.token)
        let isLast = completion.flags & UInt32(APUS_URING_MORE) == 0
        switch Poller.subject(of: completion.token) {
        case .connection:
            let id = ConnectionID(rawValue: payload)
            guard completion.result > 0 else {
                return .receiveEnded(id, result: completion.result)
            }
            guard completion.flags & UInt32(APUS_URING_BUFFER) != 0 else { return .receivable(id) }
            return .received(
                id, count: Int(completion.result),
                buffer: apus_uring_buffer_of(completion.flags), isLast: isLast)
        case .listener: return .listenerPolled(Int(payload))
        case .wake:
            if isLast { watchWake(state.pointee.wake) }
            return .woken
        case .datagrams: return .datagrams(socket: Int(payload), isLast: isLast)
        case .send: return .sent(ConnectionID(rawValue: payload), result: completion.result)
        case .connecting: return .connecting(ConnectionID(rawValue: payload))
        case .cancel: return .cancelEnded(ConnectionID(rawValue: payload))
        case .write: return .written(result: completion.result)
        case .pausePoller: return .pausePollerReady
        case .ignored: return .nothing
        }
    }

    func buffer(_ index: UInt32) -> UnsafeMutableRawPointer {
        UnsafeMutableRawPointer(apus_uring_buffer(&state.pointee.uring, index))
    }

    func returnBuffer(_ index: UInt32) {
        apus_uring_return_buffer(&state.pointee.uring, index)
    }
}
