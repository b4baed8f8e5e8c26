import Base
import Inbox
import Policy
import Testing

/// Records what decoders make of bytes that no encoder writes. Replicas of different releases must
/// agree on those too.
@Suite("Damaged records")
struct DamagedRecordTests {
    /// The codecs of rows and values that are not whole messages.
    private static var rows: [String: Codec] {
        [
            "DeclaredGroup": row({ DeclaredGroup(&$0) }, { $0.encode }),
            "StreamSegment": row({ StreamSegment(first: 10, &$0) }, { $0.encode }),
            "ErasedRow": .buffer(ErasedTopic.decodeRow) { row in
                { row.topic.encodeRow(erasedAt: row.erasedAt, into: &$0) }
            },
            "TenantValue": value(StoredTenant.self, .tenant(.standard)),
            "StreamValue": value(StoredStream.self, .stream("readings", in: .standard)),
            "GroupValue": value(StoredGroup.self, .group("ingest", in: .standard)),
        ]
    }

    private static func row<Value>(
        _ read: @escaping (inout FieldReader) -> Value, _ encode: @escaping Codec.Encode<Value>
    ) -> Codec {
        func readValid(_ bytes: UnsafeRawBufferPointer) -> Value? {
            var fields = FieldReader(bytes)
            let value = read(&fields)
            return fields.isValid ? value : nil
        }
        return .buffer(readValid, encode)
    }

    private static func value<Record: StoredRecord>(_ type: Record.Type, _ key: StoredKey) -> Codec
    {
        Codec({ Record(key: key, value: $0) }, write: { $0.value })
    }

    /// The first `kept` bytes are never replaced.
    private static func variants(of bytes: [UInt8], kept: Int) -> [[UInt8]] {
        var variants = bytes.indices.map { Array(bytes[..<$0]) } + [bytes + [0], bytes + [1]]
        for index in bytes.indices.dropFirst(kept) {
            for byte: UInt8 in [0, 1, 2, 3, 0xFF] {
                variants.append(bytes)
                variants[variants.count - 1][index] = byte
            }
        }
        return variants
    }

    private func results(of bytes: [UInt8], codec name: String) throws -> [String] {
        let codec = try #require(Self.rows[name] ?? Codec.all[name])
        let whole = try #require(try codec.decode(bytes))
        #expect((whole.encoded ?? bytes) == bytes, "\(name)")
        var printer = FieldPrinter()
        // Another kind of command or query would have another decoder.
        let texts = Self.variants(of: bytes, kept: name.hasPrefix("Inbox") ? 2 : 0).map { variant in
            guard let decoded = try? codec.decode(variant) else { return "" }
            return printer.text(decoded.value) + String(hexEncoding: decoded.encoded ?? [])
        }
        let checksum = Checksum.crc32c(Array(texts.joined(separator: "\n").utf8))
        return RecordFile.wrap(printer.text(whole.value), mark: ">") + [
            "> \(texts.count(where: \.isEmpty)) of \(texts.count) refused, checksum \(checksum)"
        ]
    }

    @Test("damaged bytes are refused, or are read and written again as recorded")
    func damaged() throws {
        let file = try RecordFile("damaged")
        var lines: [String] = []
        for (index, heading) in file.lines.enumerated() where heading.hasPrefix("==") {
            let byteLines = Array(file.lines[(index + 1)...].prefix { $0.hasPrefix("<") })
            let bytes = try #require(byteLines.joined().filter(\.isHexDigit).hexDecoded)
            lines += [heading] + byteLines
            lines += try results(of: bytes, codec: String(heading.split(separator: " ")[1]))
        }
        try file.expect(lines)
    }
}
