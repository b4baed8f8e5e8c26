import Base

/// Rows in key order, as one block of bytes that can be forwarded without re-encoding.
///
/// Layout of a row: key length u32, value length u32, key, value.
package struct StateRows: Equatable, Sendable {
    package var bytes: [UInt8]
    package var count: Int
    /// The key at which the next scan resumes, or nil if the bounds contain no more rows.
    package var next: [UInt8]?

    package init(bytes: [UInt8], count: Int, next: [UInt8]?) {
        self.bytes = bytes
        self.count = count
        self.next = next
    }

    package func forEach(_ body: (_ key: RawSpan, _ value: RawSpan) -> Void) {
        let span = bytes.span.bytes
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let keyCount = Int(try reader.readUInt32(span))
                let valueCount = Int(try reader.readUInt32(span))
                let key = try reader.take(keyCount)
                let value = try reader.take(valueCount)
                body(span.extracting(key.range), span.extracting(value.range))
            }
        } catch {
            invariantFailed("\(count) rows of \(bytes.count) bytes cannot be read back")
        }
    }
}
