import COpenSSL

/// Base64 with the standard alphabet and padding (RFC 4648, section 4), strict when decoding.
package enum Base64 {
    /// Encodes `bytes` as groups of four characters.
    package static func encode(_ bytes: [UInt8]) -> [UInt8] {
        // OpenSSL ends the text with a NUL.
        [UInt8](unsafeUninitializedCapacity: (bytes.count + 2) / 3 * 4 + 1) { text, count in
            count = Int(EVP_EncodeBlock(text.baseAddress, bytes, Int32(bytes.count)))
        }
    }

    /// Decodes `text`. Returns nil for an invalid character, length or padding. Also returns nil if
    /// unused trailing bits are set, so that each value has exactly one encoding.
    package static func decode(_ text: [UInt8]) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: text.count / 4 * 3)
        // OpenSSL looks at the byte after a text that is empty or all white space.
        guard EVP_DecodeBlock(&bytes, text + [0], Int32(text.count)) >= 0 else { return nil }
        // It also turns padding into zeros, and accepts white space and misplaced padding.
        let padding = text.suffix(2).count { $0 == UInt8(ascii: "=") }
        bytes.removeLast(min(padding, bytes.count))
        return encode(bytes) == text ? bytes : nil
    }
}
