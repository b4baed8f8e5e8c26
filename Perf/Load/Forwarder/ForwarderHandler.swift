import Base
import EventLoops
import Glibc
import MQTT

/// Handles the forwarder's connections. Confined to its loop.
///
/// A PUBLISH is acknowledged at once and copied unchanged, with its QoS and packet identifier.
/// Consecutive packets with the same topic are copied together.
final class ForwarderHandler: LoopHandler {
    /// The loop owns this handler and outlives it.
    private unowned(unsafe) let loop: EventLoop
    /// The PUBACKs for the input that is being handled.
    private var acknowledgements = ByteWriter(capacity: 4096)
    private var routes = ForwarderRoutes()

    /// A client with more unsent bytes than this is disconnected.
    private static let outputBytesMax = 256 << 20

    /// Consecutive PUBLISH packets with one topic, as ranges of the input.
    private struct Batch {
        var packets = 0..<0
        var topic = 0..<0
    }

    init(_ loop: EventLoop) { self.loop = loop }

    func started(_ loop: EventLoop) {}
    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {}
    func outputDrained(_ connection: ConnectionID) {}
    func fired(_ token: UInt64) {}
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
    func turnEnding() {}
    func draining() {}

    func closed(_ connection: ConnectionID, reason: CloseReason) { routes.remove(connection) }

    func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
        let input = UnsafeRawBufferPointer(bytes)
        let span = RawSpan(_unsafeBytes: input)
        var batch = Batch()
        var offset = 0
        defer {
            forward(batch, input)
            loop.append(connection, acknowledgements.bytes)
            acknowledgements.removeAll()
        }
        while true {
            switch FixedHeader.decode(span, offset: offset, maximumPacketSize: .max) {
            case .needMore:
                closeIfFull(connection)
                return offset
            case .fault: return refuse(connection, input)
            case .frame(let header):
                let packet = offset..<offset + header.totalSize
                let isValid =
                    header.type == .publish
                    ? publish(packet, input, &batch)
                    : header.type == .puback || respond(connection, header, span)
                guard isValid else { return refuse(connection, input) }
                offset = packet.upperBound
            }
        }
    }

    private func refuse(_ connection: ConnectionID, _ input: UnsafeRawBufferPointer) -> Int {
        loop.close(connection, afterFlush: true)
        return input.count
    }

    private func closeIfFull(_ connection: ConnectionID) {
        guard loop.outputCount(connection) > Self.outputBytesMax else { return }
        loop.close(connection, afterFlush: false)
    }

    /// Acknowledges a PUBLISH and adds it to the batch. Returns false if it is malformed or QoS 2.
    @inline(__always)
    private func publish(
        _ packet: Range<Int>, _ input: UnsafeRawBufferPointer, _ batch: inout Batch
    ) -> Bool {
        let qos = Int(input[packet.lowerBound] >> 1 & 3)
        var body = packet.lowerBound + 2
        while input[body - 1] >= 0x80 { body += 1 }
        guard qos < 2, body + 2 <= packet.upperBound, let start = input.baseAddress else {
            return false
        }
        let topic = body + 2..<body + 2 + (Int(input[body]) << 8 | Int(input[body + 1]))
        guard topic.upperBound + 2 * qos <= packet.upperBound else { return false }
        if qos == 1 {
            let id = UInt32(input[topic.upperBound]) << 8 | UInt32(input[topic.upperBound + 1])
            acknowledgements.append(bigEndian: 0x4002_0000 | id)
        }
        if batch.packets.upperBound == packet.lowerBound, batch.topic.count == topic.count,
            memcmp(start + batch.topic.lowerBound, start + topic.lowerBound, topic.count) == 0
        {
            batch.packets = batch.packets.lowerBound..<packet.upperBound
        } else {
            forward(batch, input)
            batch = Batch(packets: packet, topic: topic)
        }
        return true
    }

    private func forward(_ batch: Batch, _ input: UnsafeRawBufferPointer) {
        guard !batch.packets.isEmpty else { return }
        routes.match(UnsafeRawBufferPointer(rebasing: input[batch.topic])) { subscriber in
            loop.append(subscriber, UnsafeRawBufferPointer(rebasing: input[batch.packets]))
            closeIfFull(subscriber)
        }
    }

    /// Responds to a control packet. Returns false if the connection must be closed.
    private func respond(
        _ connection: ConnectionID, _ header: FixedHeader, _ input: RawSpan
    ) -> Bool {
        var response: [UInt8]
        var isAccepted = true
        if header.type == .connect {
            // The protocol level follows the protocol's name, which is "MQTT" in version 5.
            let version5: [UInt8] = [0, 4] + Array("MQTT".utf8) + [5]
            isAccepted = !input.array(header.body).starts(with: version5)
            response = isAccepted ? [0x20, 2, 0, 0] : [0x20, 3, 0, 0x84, 0]
        } else if header.type == .pingreq {
            response = [0xD0, 0]
        } else if case .subscribe(let packet)? = try? Packet.decode(header, input, .server(.v311)) {
            let request = packet.request(input)
            // The length of the SUBACK must fit in one byte.
            guard request.entries.count < 126 else { return false }
            response = [0x90, UInt8(2 + request.entries.count)]
            response += [UInt8(request.packetID >> 8), UInt8(request.packetID & 0xFF)]
            for entry in request.entries {
                let granted = min(entry.options.maximumQoS.rawValue, 1)
                response.append(routes.add(entry.filter, for: connection) ? granted : 0x80)
            }
        } else {
            return false
        }
        response.withUnsafeBytes { loop.append(connection, $0) }
        return isAccepted
    }
}
