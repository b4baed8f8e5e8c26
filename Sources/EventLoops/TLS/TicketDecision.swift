import Base
import COpenSSL

/// The result of verifying a client's certificate, saved in its session so that a resumption need
/// not verify again. It is the application data of the ticket, which OpenSSL encrypts:
///
/// ```
///   valid from u32 | valid until u32 | count u8 | count * authority u32 | IntermediateChain
/// ```
/// A session is resumed only under the same `ClientTrust.digest`, which covers `format`, the CA
/// file and the CRLs. Bans and tenants are not saved: they are decided for each connection.
struct TicketDecision {
    /// Change it with the layout or with the rules of verification. The tickets of other releases
    /// then lead to full handshakes.
    static let format: UInt8 = 1
    /// Stands in `authorities` for the next certificate of `chain`.
    static let unlisted = UInt32.max

    /// When the result holds; see `TrustDates`.
    let period: Range<UInt32>
    /// The CAs of the verified chain, nearest first, as indexes into the CA file.
    let authorities: [UInt32]
    /// An encoded `IntermediateChain` with the CAs that the file lacks.
    let chain: [UInt8]

    /// Returns the number of bytes saved, or nil if memory runs out.
    func store(in session: OpaquePointer?) -> Int? {
        var writer = ByteWriter()
        writer.append(bigEndian: period.lowerBound)
        writer.append(bigEndian: period.upperBound)
        writer.append(UInt8(clamping: authorities.count))
        for index in authorities { writer.append(bigEndian: index) }
        writer.append(chain)
        let bytes = writer.array
        return SSL_SESSION_set1_ticket_appdata(session, bytes, bytes.count) == 1 ? bytes.count : nil
    }
}

extension TicketDecision {
    /// Returns nil if the session has none. OpenSSL offers a ticket before it compares the digest,
    /// so the bytes may be those of another format.
    init?(session: OpaquePointer?) {
        var data: UnsafeMutableRawPointer?
        var count = 0
        if let session { SSL_SESSION_get0_ticket_appdata(session, &data, &count) }
        let bytes = [UInt8](UnsafeRawBufferPointer(start: data, count: count))
        guard let decoded = bytes.withRawSpan({ try? Self.decode($0) }) else { return nil }
        self = decoded
    }

    private static func decode(_ bytes: RawSpan) throws(ByteShortage) -> TicketDecision {
        var reader = ByteReader(bytes)
        let start = try reader.readUInt32(bytes)
        let end = try reader.readUInt32(bytes)
        var authorities: [UInt32] = []
        for _ in 0..<(try reader.readUInt8(bytes)) {
            authorities.append(try reader.readUInt32(bytes))
        }
        return TicketDecision(
            period: start..<max(start, end), authorities: authorities,
            chain: bytes.array(try reader.take(reader.remaining)))
    }
}
