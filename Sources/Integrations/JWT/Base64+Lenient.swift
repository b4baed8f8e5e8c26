import Base
import FoundationEssentials

extension Base64 {
    /// Decodes the standard or the URL-safe alphabet, with or without padding and line breaks.
    static func decodeLeniently(_ text: some Sequence<UInt8>) -> [UInt8]? {
        var standard = text.filter { $0 != 0x0A }.map {
            $0 == UInt8(ascii: "-")
                ? UInt8(ascii: "+") : $0 == UInt8(ascii: "_") ? UInt8(ascii: "/") : $0
        }
        while standard.count % 4 != 0 { standard.append(UInt8(ascii: "=")) }
        return Data(base64Encoded: Data(standard)).map { Array($0) }
    }
}
