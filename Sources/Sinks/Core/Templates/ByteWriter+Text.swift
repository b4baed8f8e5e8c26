import Base
import MQTT

/// Writes text without creating strings.
extension ByteWriter {
    /// The bytes that `body` writes.
    static func collect(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        body(&writer)
        return writer.array
    }

    mutating func append(ascii text: StaticString) {
        append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    mutating func append(hex byte: UInt8) {
        let digits: StaticString = "0123456789ABCDEF"
        append(digits.utf8Start[Int(byte >> 4)])
        append(digits.utf8Start[Int(byte & 15)])
    }

    /// Appends `2026-12-31T23:59:59.000Z`.
    mutating func append(utc time: WallTime) {
        let (seconds, date) = (time.milliseconds / 1_000, time.date)
        func part(_ value: UInt64, _ width: Int, _ separator: StaticString) {
            append(decimal: value, width: width)
            append(ascii: separator)
        }
        part(date.year, 4, "-")
        part(date.month, 2, "-")
        part(date.day, 2, "T")
        part(seconds / 3_600 % 24, 2, ":")
        part(seconds / 60 % 60, 2, ":")
        part(seconds % 60, 2, ".")
        part(time.milliseconds % 1_000, 3, "Z")
    }

    /// Appends valid UTF-8 as the inside of a JSON string.
    mutating func append(escapedForJSON text: UnsafeRawBufferPointer) {
        var start = 0
        for at in 0..<text.count where text[at] < 0x20 || text[at] == 0x22 || text[at] == 0x5C {
            append(UnsafeRawBufferPointer(rebasing: text[start..<at]))
            append(ascii: "\\")
            start = at
            guard text[at] < 0x20 else { continue }
            append(ascii: "u00")
            append(hex: text[at])
            start += 1
        }
        append(UnsafeRawBufferPointer(rebasing: text[start...]))
    }
}

extension UnsafeRawBufferPointer {
    /// Whether the bytes are UTF-8 without U+0000.
    package var isText: Bool { passes(.text) }

    func passes(_ options: TextScan.Options) -> Bool {
        TextScan.check(RawSpan(_unsafeBytes: self), ByteRange(offset: 0, count: count), options)
            == .valid
    }
}

extension String {
    init(lossy bytes: some Collection<UInt8>) { self.init(decoding: bytes, as: UTF8.self) }

    /// Whether the text is not empty, and has only ASCII letters, digits and the `others`.
    func isWord(orHas others: String) -> Bool {
        !isEmpty && utf8.allSatisfy { $0.isLetterOrDigit || others.utf8.contains($0) }
    }

    /// The start of the text in quotes, for an error message.
    var excerpt: String { "'\(String(unicodeScalars.prefix(60)))'" }
}
