/// Bytes as the key of a `Dictionary` or `Set`.
///
/// An array gives the hasher one element at a time. This type gives it all bytes in one call, which
/// is several times faster for a topic filter.
package struct ByteKey: Hashable, Sendable {
    package let bytes: [UInt8]

    package init(_ bytes: [UInt8]) { self.bytes = bytes }

    package func hash(into hasher: inout Hasher) {
        bytes.withUnsafeBytes { hasher.combine(bytes: $0) }
    }
}
