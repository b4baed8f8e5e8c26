import Base
import EventLoops

/// The stream of one state exchange in progress.
struct GossipStream {
    let isInitiator: Bool
    /// The peer's address.
    let address: MemberAddress
    /// The deadline after which the stream is closed.
    let endAt: Instant

    /// Each message on a stream is framed as `length u32 | message`. The first inbound message is
    /// limited to the size that a legitimate one needs, so that an unauthenticated peer cannot
    /// exhaust memory.
    static let handshakeBytesMax =
        4_096 + MembershipLimits.membersMax * DigestRow.byteCount + 4
        * MembershipLimits.metadataBytesMax
    static let messageBytesMax = MembershipLimits.exchangeBytesMax + CipherFormat.overhead
    static let lengthByteCount = 4

    /// The maximum size of the next message.
    var limit: Int
    /// True if the stream was closed and the loop has not reported that yet.
    var isEnding = false

    /// The result of parsing the received bytes.
    enum Arrival: Equatable {
        case incomplete
        case tooLong
        /// A complete message. The range excludes the length prefix.
        case message(ByteRange)
    }

    func next(_ bytes: RawSpan) -> Arrival {
        var reader = ByteReader(bytes)
        guard let length = try? reader.readUInt32(bytes) else { return .incomplete }
        if Int(length) > limit { return .tooLong }
        guard let range = try? reader.take(Int(length)) else { return .incomplete }
        return .message(range)
    }
}
