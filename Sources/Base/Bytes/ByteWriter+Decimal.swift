/// Numbers as text.
extension ByteWriter {
    /// Pads with zeros to `width` digits.
    package mutating func append(decimal value: UInt64, width: Int = 1) {
        var digits = 0
        var rest = value
        while rest > 0 || digits < width {
            digits += 1
            rest /= 10
        }
        rest = value
        append(count: digits) { start in
            for offset in (0..<digits).reversed() {
                start.storeBytes(of: 0x30 + UInt8(rest % 10), toByteOffset: offset, as: UInt8.self)
                rest /= 10
            }
        }
    }
}
