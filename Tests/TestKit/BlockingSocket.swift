import Glibc

/// A blocking local socket. Its calls time out after `Patience.span`.
///
/// They continue after `EINTR`. Blocking all signals does not prevent that error: when an io_uring
/// closes, the kernel interrupts each thread that used it, and tests share their threads.
package final class BlockingSocket {
    /// The result of `receive`.
    package enum ReceiveResult {
        case bytes([UInt8])
        /// The peer has closed or reset the connection.
        case end
        case nothing
    }

    private var descriptor: Int32

    /// Connects to a loopback port.
    package init(port: UInt16) {
        descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        set(Int32(IPPROTO_TCP), TCP_NODELAY, Int32(1))
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        attach(to: address) { connect($0, $1, $2) }
    }

    /// Connects to a Unix socket.
    package init(unixPath path: String) {
        descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        attach(to: Self.unixAddress(path)) { connect($0, $1, $2) }
    }

    /// Binds a Unix datagram socket. Each `receive` returns one datagram.
    package init(datagramsAt path: String) {
        descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        attach(to: Self.unixAddress(path)) { bind($0, $1, $2) }
    }

    deinit { close() }

    /// Connected or bound, as far as this side knows.
    package var isOpen: Bool { descriptor >= 0 }

    private static func unixAddress(_ path: String) -> sockaddr_un {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        return address
    }

    /// Connects or binds, and closes the socket if that fails.
    private func attach<Address>(
        to address: Address, with call: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Int32
    ) {
        let result = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                call(descriptor, $0, socklen_t(MemoryLayout<Address>.size))
            }
        }
        set(SOL_SOCKET, SO_SNDTIMEO, timeval(tv_sec: Patience.seconds, tv_usec: 0))
        if result != 0 { close() }
    }

    private func set<Value: BitwiseCopyable>(_ level: Int32, _ name: Int32, _ value: Value) {
        var value = value
        setsockopt(descriptor, level, name, &value, socklen_t(MemoryLayout<Value>.size))
    }

    /// Sends all bytes. A broken connection is reported by the next `receive`.
    package func send(_ bytes: [UInt8]) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes {
                Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return }
            rest = rest.dropFirst(count)
        }
    }

    /// Waits for bytes or the end of the connection.
    package func receive(
        until deadline: ContinuousClock.Instant = ContinuousClock.now + Patience.span
    ) -> ReceiveResult {
        guard descriptor >= 0 else { return .end }
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while true {
            // `poll` can be interrupted if the process was briefly suspended, so recompute the
            // timeout.
            let left = max((deadline - ContinuousClock.now) / .milliseconds(1), 0)
            var poll = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
            let ready = Glibc.poll(&poll, 1, Int32(left))
            if ready == 0 { return .nothing }
            guard ready > 0 else { continue }
            let count = recv(descriptor, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            return count > 0 ? .bytes(Array(buffer[..<count])) : .end
        }
    }

    /// Sends a line feed, and returns whether that failed. It fails soon after the peer has
    /// closed the connection, even while its output is unread.
    package func failsToSend() -> Bool { Glibc.send(descriptor, "\n", 1, Int32(MSG_NOSIGNAL)) < 0 }

    /// Shuts down the sending side. The response can still be read.
    package func endSending() { shutdown(descriptor, Int32(SHUT_WR)) }

    package func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }
}
