import Base
import MQTT
import Policy

/// Reads the fields of one chunk of a mosquitto.db, and never beyond its end.
struct MosquittoChunk {
    /// Times are cut off here, in the year 4147, so that their milliseconds cannot overflow.
    private static let secondsMax: UInt64 = 1 << 36

    private(set) var rest: ArraySlice<UInt8>
    private let path: String

    init(_ bytes: ArraySlice<UInt8>, path: String) {
        rest = bytes
        self.path = path
    }

    func damage(_ problem: String) -> PolicyFileError {
        PolicyFileError(
            path: path, problem: "is damaged near byte \(rest.startIndex): \(problem)",
            remedy: "use another copy, or give --no-database to migrate only the configuration")
    }

    @discardableResult
    mutating func take(_ count: Int) throws(PolicyFileError) -> ArraySlice<UInt8> {
        guard count <= rest.count else { throw damage("a record is cut short") }
        defer { rest = rest[(rest.startIndex + count)...] }
        return rest[..<(rest.startIndex + count)]
    }

    /// A big-endian number.
    mutating func number<Number: FixedWidthInteger & BitwiseCopyable>(_ type: Number.Type)
        throws(PolicyFileError) -> Number
    {
        Number(
            bigEndian: try take(type.bitWidth / 8).withUnsafeBytes { $0.loadUnaligned(as: type) })
    }

    mutating func length() throws(PolicyFileError) -> Int { Int(try number(UInt16.self)) }

    /// Seconds since 1970, or nil for 0. They have the byte order of the host that wrote them, and
    /// the wrong order gives the larger number.
    mutating func time() throws(PolicyFileError) -> WallTime? {
        let raw = try number(UInt64.self)
        let seconds = min(raw, raw.byteSwapped, Self.secondsMax)
        return seconds == 0 ? nil : WallTime(milliseconds: seconds * 1_000)
    }

    mutating func qos() throws(PolicyFileError) -> QoS {
        guard let qos = QoS(rawValue: try number(UInt8.self)) else {
            throw damage("a QoS is above 2")
        }
        return qos
    }

    /// UTF-8 without a zero byte, so it is never one of Apus's internal client IDs.
    mutating func text(_ count: Int) throws(PolicyFileError) -> [UInt8] {
        let text = Array(try take(count))
        guard text.withRawSpan({ TextScan.check($0, ByteRange(whole: $0), .text) }) == .valid else {
            throw damage("a name is not valid UTF-8")
        }
        return text
    }

    /// The rest of the chunk, which is empty or holds the properties of a PUBLISH.
    mutating func properties() throws(PolicyFileError) -> (
        forwarded: [UInt8], subscriptionID: UInt32?
    ) {
        guard !rest.isEmpty else { return ([], nil) }
        // The codec validates them as part of a packet with the topic "/".
        let body: [UInt8] = [0, 1, UInt8(ascii: "/")] + rest
        guard body.count <= VariableByteInteger.maximum else {
            throw damage("a record is too long")
        }
        var packet = ByteWriter(capacity: body.count + FixedHeader.sizeMax)
        packet.append(UInt8(0x30))
        packet.append(count: VariableByteInteger.size(of: body.count)) {
            _ = VariableByteInteger.write(body.count, to: $0)
        }
        packet.append(body)
        guard let found = packet.array.withRawSpan(Self.properties) else {
            throw damage("the properties of a message are malformed")
        }
        try take(rest.count)
        return found
    }

    private static func properties(of bytes: RawSpan) -> ([UInt8], UInt32?)? {
        var options = DecodeOptions.client(.v5)
        options.userPropertiesMax = Int(UInt16.max)
        guard
            case .frame(let header) = FixedHeader.decode(
                bytes, offset: 0, maximumPacketSize: bytes.byteCount),
            let packet = try? PublishPacket.decode(header, bytes, options), packet.payload.isEmpty
        else { return nil }
        var forwarded = ByteWriter(capacity: bytes.byteCount)
        packet.writeForwarded(bytes, into: &forwarded)
        return (forwarded.array, packet.subscriptionIDs(bytes).first)
    }
}
