import Base
import MQTT
import TestKit
import Testing

/// A test vector: its name, the decode options, the packet bytes and the expected fault, if any.
struct Vector: CustomTestStringConvertible, Sendable {
    var name: String
    var options: DecodeOptions
    var packet: [UInt8]
    var fault: DecodeFault?

    /// Builds the packet from the first byte, the computed remaining length and `body`.
    init(
        _ name: String, _ options: DecodeOptions, first: UInt8, _ body: String,
        _ fault: DecodeFault? = nil
    ) {
        let body = bytes(body)
        self.name = name
        self.options = options
        packet = [first] + variable(body.count) + body
        self.fault = fault
    }

    /// `raw` is the whole packet, including the fixed header.
    init(_ name: String, _ options: DecodeOptions, raw: String, _ fault: DecodeFault? = nil) {
        self.name = name
        self.options = options
        packet = bytes(raw)
        self.fault = fault
    }

    var testDescription: String { name }
}

/// The result of decoding a packet, independent of its offset in the buffer: its canonical encoding
/// or the fault.
enum Outcome: Equatable {
    case packet([UInt8])
    case fault(DecodeFault)
    case needMore
}

/// Decodes one packet at `offset`.
func decodeOne(
    _ stream: [UInt8], at offset: Int = 0, _ options: DecodeOptions, maximumPacketSize: Int = .max
) -> (outcome: Outcome, size: Int) {
    stream.withRawSpan { span in
        let frame = FixedHeader.decode(
            span, offset: offset, maximumPacketSize: maximumPacketSize)
        switch frame {
        case .needMore: return (.needMore, 0)
        case .fault(let fault): return (.fault(fault), 0)
        case .frame(let header):
            do throws(DecodeFault) {
                let packet = try Packet.decode(header, span, options)
                var writer = ByteWriter()
                packet.encode(span, packet.version ?? options.version, into: &writer)
                return (.packet(writer.array), header.totalSize)
            } catch {
                return (.fault(error), header.totalSize)
            }
        }
    }
}

extension Packet {
    /// The protocol version of a CONNECT, or nil for other packets.
    var version: ProtocolVersion? {
        if case .connect(let packet) = self { return packet.version }
        return nil
    }
}

/// Decodes the packet whole, from every prefix, and three times back to back. The results must
/// agree.
func decodeEveryWay(_ packet: [UInt8], _ options: DecodeOptions) -> Outcome {
    let whole = decodeOne(packet, options)
    for count in 0..<packet.count {
        let part = decodeOne(Array(packet.prefix(count)), options).outcome
        // An invalid header can be reported before the packet is complete. Any other prefix must
        // give `needMore`.
        #expect(part == .needMore || part == whole.outcome, "\(count) of \(packet.count) bytes")
    }
    if whole.size > 0 {
        let stream = packet + packet + packet
        for copy in 0..<3 {
            let again = decodeOne(stream, at: copy * packet.count, options)
            #expect(again.outcome == whole.outcome, "copy \(copy)")
            #expect(again.size == packet.count)
        }
    }
    return whole.outcome
}
