import Base
import CLinux

/// A loop's datagram (UDP) sockets. There are few, and they stay open for the loop's lifetime.
///
/// ```
///   socket readable -> handler.datagram for up to `datagramsPerTurn` -> the rest next turn
///   sendDatagram    -> straight to the kernel; a datagram that it rejects is lost
/// ```
/// The loop queues nothing. The kernel's buffers are the only bound, and senders must tolerate
/// loss. A datagram larger than `LoopOptions.datagramBytesMax` is dropped and counted. Both pollers
/// only report that a socket is readable, and the loop does the reading.
extension EventLoop {
    /// A datagram socket, identified by its index in `datagramSockets`.
    struct DatagramSocket {
        let descriptor: Int32
        let address: PeerAddress
        /// True if the socket may hold unread datagrams that no further event will report.
        var hasMore = false
    }

    /// Opens a socket bound to `address`. With port 0, the kernel chooses the port. Returns the
    /// bound address and the socket's number in this loop, which `datagram` and `sendDatagram` use.
    package func openDatagrams(
        _ address: PeerAddress
    ) throws(LoopError) -> (socket: Int, address: PeerAddress) {
        guard datagramSockets.count < options.datagramSocketsMax else {
            throw .cannotListen(on: "\(address)", reason: "too many UDP sockets on this loop")
        }
        let descriptor = apus_datagram_socket(address.address.isV4 ? AF_INET : AF_INET6)
        guard descriptor >= 0 else { throw datagramOpenError(address, descriptor) }
        var result = apus_set_option(
            descriptor, SOL_SOCKET, SO_RCVBUF, Int32(clamping: options.datagramBufferSize))
        if result == 0 { result = address.withKernelForm { apus_bind(descriptor, $0, $1) } }
        var storage = sockaddr_storage()
        var size: UInt32 = 0
        if result == 0 { result = apus_local_address(descriptor, &storage, &size) }
        if result == 0 { result = poller.watchDatagrams(descriptor, number: datagramSockets.count) }
        guard result == 0 else {
            System.close(descriptor)
            throw datagramOpenError(address, result)
        }
        let bound = PeerAddress(storage)
        datagramSockets.append(DatagramSocket(descriptor: descriptor, address: bound))
        return (datagramSockets.count - 1, bound)
    }

    private func datagramOpenError(_ address: PeerAddress, _ result: Int32) -> LoopError {
        .cannotListen(on: "\(address) (UDP)", reason: System.describe(-result))
    }

    /// Sends a datagram. Returns false if the kernel rejected it, in which case it is counted and
    /// lost.
    @discardableResult
    package func sendDatagram(
        _ bytes: UnsafeRawBufferPointer, to address: PeerAddress, on socket: Int
    ) -> Bool {
        guard let base = bytes.baseAddress, !address.isUnix else { return false }
        let result = address.withKernelForm {
            System.send(datagramSockets[socket].descriptor, base, bytes.count, to: $0, size: $1)
        }
        if result >= 0 { counters.datagramsOut += 1 } else { counters.datagramsUnsent += 1 }
        return result >= 0
    }

    /// Reads up to `datagramsPerTurn` datagrams from a readable socket.
    func readDatagrams(_ number: Int) {
        datagramSockets[number].hasMore = false
        var from = sockaddr_storage()
        var size: UInt32 = 0
        for _ in 0..<options.datagramsPerTurn {
            let count = System.receive(
                datagramSockets[number].descriptor, readBuffer, options.datagramBytesMax,
                from: &from, size: &size)
            if count == -Int(System.again) { return }
            // The socket had a pending error, which means that an earlier datagram was not
            // delivered.
            if count < 0 { continue }
            if count > options.datagramBytesMax {
                counters.datagramsOversize += 1
                continue
            }
            counters.datagramsIn += 1
            handler?.datagram(
                UnsafeMutableRawBufferPointer(start: readBuffer, count: count),
                from: PeerAddress(from), socket: number)
        }
        datagramSockets[number].hasMore = true
        wantsTurn = true
    }

    /// Reads the datagrams that the previous turn left in the sockets.
    func readRemainingDatagrams() {
        for number in datagramSockets.indices where datagramSockets[number].hasMore {
            readDatagrams(number)
        }
    }

    func closeDatagrams() {
        for socket in datagramSockets { System.close(socket.descriptor) }
        datagramSockets = []
    }
}
