import Base
import MQTT
import TestKit

/// A raw client on a real, blocking socket. It sends arbitrary bytes and reads packet by packet.
///
/// A read times out after `Patience.span`. A timeout is treated as a server that does not respond.
final class WireClient: PacketSource {
    private let socket: BlockingSocket
    private var buffer: [UInt8] = []
    private var isEnded = false

    init(port: UInt16) { socket = BlockingSocket(port: port) }

    /// Connected, as far as this side knows.
    var isOpen: Bool { socket.isOpen && !isEnded }

    func close() {
        socket.close()
        isEnded = true
    }

    /// Shuts down the sending side. The response can still be read.
    func endSending() { socket.endSending() }

    /// Sends as much as the server accepts. It is not an error if the server closes the connection
    /// meanwhile.
    func send(_ bytes: [UInt8]) { socket.send(bytes) }

    func send(_ write: (inout ByteWriter) -> Void) {
        var writer = ByteWriter()
        write(&writer)
        send(writer.array)
    }

    /// Reads some bytes into the buffer. Returns false at the end of the stream.
    private func fill() -> Bool {
        guard !isEnded else { return false }
        guard case .bytes(let bytes) = socket.receive() else {
            isEnded = true
            return false
        }
        buffer += bytes
        return true
    }

    /// Returns the next complete MQTT packet, or nil if the server has closed the connection or
    /// does not respond.
    func next() -> [UInt8]? {
        while true {
            let result = buffer.withRawSpan {
                FixedHeader.decode($0, offset: 0, maximumPacketSize: .max)
            }
            switch result {
            case .frame(let header):
                let packet = Array(buffer[..<header.totalSize])
                buffer.removeFirst(header.totalSize)
                return packet
            case .needMore: if !fill() { return nil }
            case .fault: return nil
            }
        }
    }

    /// Reads exactly `count` bytes, or fewer if the stream ends first.
    func read(_ count: Int) -> [UInt8] {
        while buffer.count < count, fill() {}
        let taken = Array(buffer.prefix(count))
        buffer.removeFirst(taken.count)
        return taken
    }

    /// Reads until the end of the stream.
    func readAll() -> [UInt8] {
        while fill() {}
        defer { buffer = [] }
        return buffer
    }
}
