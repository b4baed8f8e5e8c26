import Base
import CLinux

/// Wraps the system calls that the loops make. A negative result is a negated errno, which the C
/// shim reads immediately after the call. An errno that can only result from a bug in Apus stops
/// the process here.
enum System {
    static let again = EAGAIN
    static let interrupted = EINTR
    static let notConnected = ENOTCONN
    static let inUse = EADDRINUSE
    static let refused = ECONNREFUSED
    static let missing = ENOENT

    /// Whether the error means that the process or host is out of descriptors or socket memory.
    static func isExhaustion(_ error: Int32) -> Bool {
        error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM
    }

    /// Whether the error means that the connection is gone. Input that was already received can
    /// still be read.
    static func isDisconnectError(_ error: Int32) -> Bool {
        error == EPIPE || error == ECONNRESET || error == ETIMEDOUT
    }

    /// Whether `receive` would return bytes now. Leaves them in the socket.
    static func hasInput(_ descriptor: Int32) -> Bool {
        var byte: UInt8 = 0
        return recv(descriptor, &byte, 1, Int32(MSG_PEEK | MSG_DONTWAIT)) > 0
    }

    /// Whether the socket has received an EOF or has failed. Reads nothing, and does not wait.
    static func hasPeerClosed(_ descriptor: Int32) -> Bool {
        // The state is the first byte of `tcp_info`.
        var state: UInt8 = 0
        var size: socklen_t = 1
        if getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &state, &size) == 0 {
            return state != UInt8(TCP_ESTABLISHED)
        }
        // On a Unix socket, an empty send fails once the peer has closed.
        return sendto(descriptor, &state, 0, Int32(MSG_DONTWAIT | MSG_NOSIGNAL), nil, 0) < 0
    }

    /// Returns the number of bytes received, zero at EOF, or a negated errno.
    static func receive(
        _ descriptor: Int32, _ bytes: UnsafeMutableRawPointer, _ count: Int
    ) -> Int {
        while true {
            let result = apus_receive(descriptor, bytes, count)
            if result >= 0 { return result }
            if result == -Int(EINTR) { continue }
            check(Int32(-result), "recv")
            return result
        }
    }

    static func send(
        _ descriptor: Int32, _ bytes: UnsafeRawPointer, _ count: Int
    ) -> Int {
        while true {
            let result = apus_send(descriptor, bytes, count)
            if result >= 0 { return result }
            if result == -Int(EINTR) { continue }
            check(Int32(-result), "send")
            return result
        }
    }

    static func send(_ descriptor: Int32, parts: UnsafePointer<iovec>, count: Int) -> Int {
        while true {
            let result = apus_send_vector(descriptor, parts, Int32(count))
            if result >= 0 { return result }
            if result == -Int(EINTR) { continue }
            check(Int32(-result), "sendmsg")
            return result
        }
    }

    /// Receives one datagram. Returns its full size, which may exceed `count`, or a negated errno.
    static func receive(
        _ descriptor: Int32, _ bytes: UnsafeMutableRawPointer, _ count: Int,
        from address: inout sockaddr_storage, size: inout UInt32
    ) -> Int {
        let result = apus_receive_from(descriptor, bytes, count, &address, &size)
        if result < 0 { check(Int32(-result), "recvfrom") }
        return result
    }

    /// Returns the number of bytes sent or a negated errno.
    static func send(
        _ descriptor: Int32, _ bytes: UnsafeRawPointer, _ count: Int,
        to address: UnsafePointer<sockaddr>, size: UInt32
    ) -> Int {
        while true {
            let result = apus_send_to(descriptor, bytes, count, address, size)
            if result >= 0 { return result }
            if result == -Int(EINTR) { continue }
            check(Int32(-result), "sendto")
            return result
        }
    }

    /// Returns a new descriptor or a negated errno. Skips connections that failed while they were
    /// in the backlog.
    static func accept(
        _ listener: Int32, peer: inout sockaddr_storage, size: inout UInt32
    ) -> Int32 {
        while true {
            let result = apus_accept(listener, &peer, &size)
            if result >= 0 || result == -EAGAIN { return result }
            if [EINTR, ECONNABORTED, EPROTO].contains(-result) { continue }
            check(-result, "accept4")
            return result
        }
    }

    static func close(_ descriptor: Int32) {
        // Linux releases the descriptor whatever `close` returns, so only EBADF matters.
        let result = apus_close(descriptor)
        invariant(result != -EBADF, "close of descriptor \(descriptor), which is not open")
    }

    static func signal(_ descriptor: Int32) {
        let result = apus_eventfd_signal(descriptor)
        invariant(result == 0 || result == -EAGAIN, "eventfd write failed: \(-result)")
    }

    /// Stops the process if the errno indicates a bug in the loop's bookkeeping. EINVAL does not: a
    /// blackhole route causes it, and so does a listening socket that `ss --kill` has closed.
    static func check(_ error: Int32, _ call: StaticString) {
        invariant(
            error != EBADF && error != EFAULT && error != ENOTSOCK,
            "\(call) failed with \(describe(error)): the loop's bookkeeping is wrong")
    }

    static func describe(_ error: Int32) -> String {
        guard let text = strerror(error) else { return "errno \(error)" }
        return "\(String(cString: text)) (errno \(error))"
    }

    /// Returns the content of a small file, or nil on failure. Intended for kernel files under
    /// /proc and /sys.
    static func text(ofFile path: String) -> String? {
        let descriptor = apus_file_open(path, O_RDONLY | O_CLOEXEC, 0)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        return withUnsafeTemporaryAllocation(byteCount: 4096, alignment: 1) { buffer in
            let count = read(descriptor, buffer.baseAddress, buffer.count)
            guard count >= 0 else { return nil }
            return String(
                decoding: UnsafeRawBufferPointer(rebasing: buffer[..<count]), as: UTF8.self)
        }
    }

    /// Returns a value that distinguishes the file from a later file at the same path, or nil if
    /// the file does not exist.
    static func identity(ofFile path: String) -> [UInt64]? {
        var identity: [UInt64] = [0, 0, 0]
        return apus_file_identity(path, &identity) == 0 ? identity : nil
    }

    /// Whether the path exists and is not a socket. A symbolic link does not count as a socket.
    static func existsAndIsNotSocket(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0 && Int32(status.st_mode) & S_IFMT != S_IFSOCK
    }

    static func removeFile(_ path: String) { _ = unlink(path) }

    static var now: Instant { Instant(nanoseconds: apus_boot_clock()) }
    static var wallTime: WallTime { WallTime(milliseconds: apus_wall_clock() / 1_000_000) }
    static var isClockSynchronized: Bool { apus_clock_is_synchronized() != 0 }
}
