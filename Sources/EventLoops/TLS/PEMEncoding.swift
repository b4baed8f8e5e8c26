/// Converts a PEM file, as editors and shells save it, to the form that OpenSSL reads.
enum PEMEncoding {
    private static let lineFeed = UInt8(ascii: "\n")
    private static let carriageReturn = UInt8(ascii: "\r")
    /// The bytes of the byte order marks of UTF-8 and UTF-16.
    private static let markBytes: [UInt8] = [0xEF, 0xBB, 0xBF, 0xFE, 0xFF]

    /// PEM is ASCII, so dropping the zero bytes decodes UTF-16 and UTF-32 in either byte order. Any
    /// line may begin with a byte order mark, because chains are concatenated from several files.
    static func normalized(_ bytes: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        var previous = lineFeed
        for byte in bytes where byte != 0 {
            let startsLine = previous == lineFeed || previous == carriageReturn
            if startsLine, markBytes.contains(byte) { continue }
            if byte != lineFeed || previous != carriageReturn {
                text.append(byte == carriageReturn ? lineFeed : byte)
            }
            previous = byte
        }
        return text
    }

    /// Whether a file without PEM blocks looks like DER or PKCS #12: a binary ASN.1 sequence.
    static func isDER(_ bytes: [UInt8]) -> Bool {
        bytes.first == 0x30 && bytes.prefix(16).contains { $0 < 0x09 }
    }
}
