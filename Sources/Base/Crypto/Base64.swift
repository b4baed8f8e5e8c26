/// Base64 with the standard alphabet and padding (RFC 4648, section 4), strict when decoding.
package enum Base64 {
    private static let alphabet = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    private static let padding = UInt8(ascii: "=")

    /// Encodes `bytes` as groups of four characters.
    package static func encode(_ bytes: [UInt8]) -> [UInt8] {
        let (alphabet, size) = (alphabet, (bytes.count + 2) / 3 * 4)
        return [UInt8](unsafeUninitializedCapacity: size) { text, count in
            for group in 0..<size / 4 {
                let (from, to) = (group * 3, group * 4)
                let left = bytes.count - from
                var bits = Int(bytes[from]) << 16
                if left > 1 { bits |= Int(bytes[from + 1]) << 8 }
                if left > 2 { bits |= Int(bytes[from + 2]) }
                text[to] = alphabet[bits >> 18]
                text[to + 1] = alphabet[bits >> 12 & 63]
                text[to + 2] = left > 1 ? alphabet[bits >> 6 & 63] : padding
                text[to + 3] = left > 2 ? alphabet[bits & 63] : padding
            }
            count = size
        }
    }

    /// Decodes `text`. Returns nil for an invalid character, length or padding. Also returns nil if
    /// unused trailing bits are set, so that each value has exactly one encoding.
    package static func decode(_ text: [UInt8]) -> [UInt8]? {
        guard text.count % 4 == 0 else { return nil }
        let padded = text.suffix(2).reversed().prefix { $0 == padding }.count
        let characters = text.dropLast(padded)
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count / 4 * 3)
        var bits: UInt32 = 0
        var bitCount = 0
        for character in characters {
            guard let value = value(of: character) else { return nil }
            bits = (bits << 6 | value) & 0xFFFF
            bitCount += 6
            if bitCount >= 8 {
                bitCount -= 8
                bytes.append(UInt8(truncatingIfNeeded: bits >> UInt32(bitCount)))
            }
        }
        let unused = bits & ((1 << UInt32(bitCount)) - 1)
        return unused == 0 ? bytes : nil
    }

    private static func value(of character: UInt8) -> UInt32? {
        switch character {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): UInt32(character) - 65
        case UInt8(ascii: "a")...UInt8(ascii: "z"): UInt32(character) - 97 + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(character) - 48 + 52
        case UInt8(ascii: "+"): 62
        case UInt8(ascii: "/"): 63
        default: nil
        }
    }
}
