/// Bytes as the key of a `Dictionary` or `Set`.
///
/// An array gives the hasher one element at a time. This type gives it all bytes in one call, which
/// is several times faster for a topic filter.
package struct ByteKey: Hashable, Sendable {
    package let bytes: [UInt8]

    package init(_ bytes: [UInt8]) { self.bytes = bytes }

    package static func == (left: Self, right: Self) -> Bool {
        left.bytes.withUnsafeBytes { left in
            right.bytes.withUnsafeBytes { left.count == $0.count && equalBytes(left, $0) }
        }
    }

    package func hash(into hasher: inout Hasher) {
        bytes.withUnsafeBytes { hasher.combine(bytes: $0) }
    }
}
