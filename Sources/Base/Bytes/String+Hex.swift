extension String {
    /// The bytes that the text spells in pairs of hexadecimal digits; nil if it has anything else.
    package var hexDecoded: [UInt8]? {
        let digits = utf8.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == utf8.count, digits.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { index in
            UInt8(digits[index] * 16 + digits[index + 1])
        }
    }

    /// Two lowercase hexadecimal digits for each byte.
    package init(hexEncoding bytes: [UInt8]) {
        let digits = Array("0123456789abcdef".utf8)
        self.init(
            decoding: bytes.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }, as: UTF8.self)
    }
}
