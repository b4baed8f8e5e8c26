import Base
import EventLoops

/// One state exchange on its way.
struct GossipStream {
    let isOpener: Bool
    /// Where it leads to, or comes from.
    let address: MemberAddress
    /// It is given up then.
    let endAt: Instant

    /// Messages of a stream: `length u32 | message`. The first message of a stranger is held to
    /// what an honest one needs, so that nobody fills memory before a key has shown who it is.
    static let handshakeBytesMax =
        4_096 + MembershipLimits.membersMax * DigestRow.byteCount + 4
        * MembershipLimits.metadataBytesMax
    static let messageBytesMax = MembershipLimits.exchangeBytesMax + CipherFormat.overhead
    static let lengthByteCount = 4

    /// Bytes that the next message may have.
    var limit: Int
    /// It is closed already, and the loop will say so.
    var isEnding = false

    /// What lies in the bytes that have come.
    enum Arrival: Equatable {
        case incomplete
        case tooLong
        /// A message, behind its length.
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
