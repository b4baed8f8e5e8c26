import Base

/// A value that a scan has left out. `StateView.read` reads it in pieces.
package struct OmittedValue: Equatable, Sendable {
    package let key: [UInt8]
    package let length: Int

    package init(key: [UInt8], length: Int) {
        self.key = key
        self.length = length
    }
}

/// Rows in key order, as one block of bytes that can be forwarded without re-encoding.
///
/// Layout of a row: key length u32, value length u32, key, value.
package struct StateRows: Equatable, Sendable {
    package var bytes: [UInt8]
    package var count: Int
    /// The key at which the next scan resumes, or nil if the bounds contain no more rows.
    package var next: [UInt8]?
    /// The one row between these rows and `next`, if its value exceeds `ScanLimits.valueBytesMax`.
    package private(set) var omitted: OmittedValue?

    package init(bytes: [UInt8], count: Int, next: [UInt8]?) {
        self.bytes = bytes
        self.count = count
        self.next = next
    }

    /// Ends the scan with a row whose value the caller reads separately.
    package mutating func omit(_ value: OmittedValue) {
        omitted = value
        next = value.key + [0]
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
