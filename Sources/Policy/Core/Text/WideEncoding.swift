/// UTF-16 or UTF-32, in one byte order.
struct WideEncoding {
    private let unitBytes: Int
    private let isBigEndian: Bool

    var name: String { "UTF-\(8 * unitBytes)" }

    /// Detects the encoding of a file. Without a byte order mark, the zero bytes of the first two
    /// characters identify it.
    init?(of bytes: [UInt8]) {
        let zeros = bytes.prefix(4).map { $0 == 0 }
        if bytes.starts(with: [0xFF, 0xFE, 0, 0]) || zeros == [false, true, true, true] {
            (unitBytes, isBigEndian) = (4, false)
        } else if bytes.starts(with: [0, 0, 0xFE, 0xFF]) || zeros == [true, true, true, false] {
            (unitBytes, isBigEndian) = (4, true)
        } else if bytes.starts(with: [0xFF, 0xFE]) || zeros == [false, true, false, true] {
            (unitBytes, isBigEndian) = (2, false)
        } else if bytes.starts(with: [0xFE, 0xFF]) || zeros == [true, false, true, false] {
            (unitBytes, isBigEndian) = (2, true)
        } else {
            return nil
        }
    }

    /// Converts the bytes to UTF-8. Returns nil if they are not valid in this encoding.
    func utf8(_ bytes: [UInt8]) -> [UInt8]? {
        guard bytes.count.isMultiple(of: unitBytes) else { return nil }
        let units = stride(from: 0, to: bytes.count, by: unitBytes).map { start in
            (0..<unitBytes).reduce(UInt32(0)) { unit, index in
                let offset = isBigEndian ? index : unitBytes - 1 - index
                return unit << 8 | UInt32(bytes[start + offset])
            }
        }
        let text =
            unitBytes == 2
            ? String(validating: units.map { UInt16($0) }, as: UTF16.self)
            : String(validating: units, as: UTF32.self)
        return text.map { Array($0.utf8) }
    }
}
