import Base
import CLinux

/// A loop's sockets for datagrams: few, open as long as the loop.
///
/// ```
///  socket readable -> handler.datagram for each, `datagramsPerTurn` at most -> the rest next turn
///  sendDatagram    -> the kernel, at once; what it does not take is lost, as on the way
/// ```
/// Nothing is queued here: the kernel's buffers are the bound, and whoever sends datagrams expects
/// some to be lost. A datagram of more than `LoopOptions.datagramBytesMax` is dropped and counted.
/// Both pollers tell that a socket has become readable; reading is the loop's own.
extension EventLoop {
    /// One socket, by its place in `datagramSockets`.
    struct DatagramSocket {
        let descriptor: Int32
        let address: PeerAddress
        /// Datagrams may be waiting that no event will tell of.
        var hasMore = false
    }

    /// Opens a socket bound to `address`; the port 0 lets the kernel choose. Returns its number for
    /// this loop, which `datagram` and `sendDatagram` name, and where it is bound.
    package func openDatagrams(
        _ address: PeerAddress
    ) throws(LoopError) -> (socket: Int, address: PeerAddress) {
        guard datagramSockets.count < options.datagramSocketsMax else {
            throw .cannotListen(on: "\(address)", reason: "too many UDP sockets on this loop")
        }
        let descriptor = apus_datagram_socket(address.address.isV4 ? AF_INET : AF_INET6)
        guard descriptor >= 0 else { throw unopened(address, descriptor) }
        var result = apus_set_option(
            descriptor, SOL_SOCKET, SO_RCVBUF, Int32(clamping: options.datagramBufferSize))
        if result == 0 { result = address.withKernelForm { apus_bind(descriptor, $0, $1) } }
        var storage = sockaddr_storage()
        var size: UInt32 = 0
        if result == 0 { result = apus_local_address(descriptor, &storage, &size) }
        guard result == 0 else {
            System.close(descriptor)
            throw unopened(address, result)
        }
        let bound = PeerAddress(storage)
        datagramSockets.append(DatagramSocket(descriptor: descriptor, address: bound))
        poller.watchDatagrams(descriptor, number: datagramSockets.count - 1)
        return (datagramSockets.count - 1, bound)
    }

    private func unopened(_ address: PeerAddress, _ result: Int32) -> LoopError {
        .cannotListen(on: "\(address) (UDP)", reason: System.describe(-result))
    }

    /// False if the kernel did not take it: counted, and lost.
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

    /// A socket has become readable.
    func readDatagrams(_ number: Int) {
        datagramSockets[number].hasMore = false
        var from = sockaddr_storage()
        var size: UInt32 = 0
        for _ in 0..<options.datagramsPerTurn {
            let count = System.receive(
                datagramSockets[number].descriptor, readBuffer, options.datagramBytesMax,
                from: &from, size: &size)
            if count == -Int(System.again) { return }
            // An error that the kernel kept for the socket: what was sent did not arrive.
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

    /// What the last turn left in the sockets.
    func readLeftDatagrams() {
        for number in datagramSockets.indices where datagramSockets[number].hasMore {
            readDatagrams(number)
        }
    }

    /// io_uring's watch of a socket may end by itself.
    func watchDatagramsAgain(_ number: Int) {
        poller.watchDatagrams(datagramSockets[number].descriptor, number: number)
    }

    func closeDatagrams() {
        for socket in datagramSockets { System.close(socket.descriptor) }
        datagramSockets = []
    }
}
