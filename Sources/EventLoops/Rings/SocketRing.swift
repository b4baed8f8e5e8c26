import Base
import CLinux

/// Reads or writes many sockets with one system call. No request waits for its socket, so all have
/// completed when `run` returns.
///
/// Each request of a batch has a slot, which holds its connection and its result. A read also has
/// a buffer:
/// ```
///   buffer of a slot:  | headroom 2 KiB | received bytes, up to 16 KiB |
/// ```
/// A connection's small buffered tail is copied into the headroom. A packet that spans two reads
/// thus becomes contiguous without copying the new bytes. Buffers of 4 KiB lost up to 25 % on
/// batches of messages.
///
/// The struct is a handle to manually managed memory. It is owned by one loop.
struct SocketRing {
    /// No signature may name `apus_uring`. Modules that also import swift-system would then load
    /// liburing's types, which conflict with those of the kernel's header.
    private struct State {
        var uring = apus_uring()
        let connections = UnsafeMutablePointer<ConnectionID>.allocate(capacity: slotCount)
        let results = UnsafeMutablePointer<Int32>.allocate(capacity: slotCount)
        let messages = UnsafeMutablePointer<msghdr>.allocate(capacity: slotCount)
        let parts = UnsafeMutablePointer<iovec>.allocate(
            capacity: slotCount * EventLoop.partsPerSend)
        /// The entries of `parts` that this batch uses.
        var partCount = 0
        let buffers = UnsafeMutableRawPointer.allocate(byteCount: bufferBytes, alignment: 64)
    }

    /// A larger batch would save little, and its bytes would leave the CPU's cache.
    static var slotCount: Int { 32 }
    /// Fewer sockets are cheaper with a system call each.
    static var batchMin: Int { 4 }
    /// A subscriber gets at most one window of messages per turn, so turns should be short.
    static var eventsPerTurn: Int { 256 }
    static var headroom: Int { 2048 }
    static var readSize: Int { 16 << 10 }
    static var bufferBytes: Int { slotCount * stride }
    /// The odd cache line keeps the buffers from competing for the same sets of the cache.
    private static var stride: Int { headroom + readSize + 64 }

    private let state: UnsafeMutablePointer<State>

    /// Returns the reason why io_uring is unusable on this host, or nil if it works.
    static func probe() -> String? {
        let result = apus_uring_probe()
        return result == 0 ? nil : describeFailure(-result)
    }

    private static func describeFailure(_ error: Int32) -> String {
        let text = "io_uring: " + System.describe(error)
        switch error {
        case EINVAL, ENOSYS: return text + "; io_uring needs Linux 6.1 or newer"
        case ENOMEM: return text + "; raise the locked memory limit (ulimit -l)"
        case EPERM: return text + "; a seccomp filter or kernel.io_uring_disabled forbids it"
        default: return text
        }
    }

    init(entries: Int) throws(LoopError) {
        var uring = apus_uring()
        let result = apus_uring_open(&uring, UInt32(max(entries, Self.slotCount)))
        guard result == 0 else {
            throw .pollerUnavailable(.uring, reason: Self.describeFailure(-result))
        }
        state = .allocate(capacity: 1)
        state.initialize(to: State())
        state.pointee.uring = uring
    }

    func close() {
        apus_uring_close(&state.pointee.uring)
        state.pointee.connections.deallocate()
        state.pointee.results.deallocate()
        state.pointee.messages.deallocate()
        state.pointee.parts.deallocate()
        state.pointee.buffers.deallocate()
        state.deallocate()
    }

    /// The caller's note of whom a slot serves.
    subscript(slot: Int) -> ConnectionID {
        get { state.pointee.connections[slot] }
        nonmutating set { state.pointee.connections[slot] = newValue }
    }

    /// `headroom` bytes in front of the buffer belong to it.
    func buffer(_ slot: Int) -> UnsafeMutableRawPointer {
        state.pointee.buffers + (slot &* Self.stride &+ Self.headroom)
    }

    func receive(_ descriptor: Int32, slot: Int) {
        apus_uring_receive(
            &state.pointee.uring, descriptor, buffer(slot), UInt32(Self.readSize), UInt64(slot))
    }

    /// `collect` stores up to `EventLoop.partsPerSend` parts, and returns their number.
    func send(_ descriptor: Int32, slot: Int, _ collect: (UnsafeMutablePointer<iovec>) -> Int) {
        let parts = state.pointee.parts + state.pointee.partCount
        let count = collect(parts)
        guard count != 1 else {
            return apus_uring_send(
                &state.pointee.uring, descriptor, parts.pointee.iov_base,
                UInt32(parts.pointee.iov_len), UInt64(slot))
        }
        state.pointee.partCount += count
        let message = state.pointee.messages + slot
        message.initialize(to: msghdr())
        message.pointee.msg_iov = parts
        message.pointee.msg_iovlen = count
        apus_uring_send_vector(&state.pointee.uring, descriptor, message, UInt64(slot))
    }

    /// Runs the prepared requests.
    func run() {
        let result = apus_uring_run(&state.pointee.uring, state.pointee.results)
        if result < 0 { exitProcess(because: "io_uring_enter: \(System.describe(-result))") }
        state.pointee.partCount = 0
    }

    /// What `recv` or `send` would have returned: a number of bytes, or a negated errno.
    func result(_ slot: Int) -> Int {
        let result = state.pointee.results[slot]
        if result < 0 { System.check(-result, "a request of io_uring") }
        return Int(result)
    }
}
