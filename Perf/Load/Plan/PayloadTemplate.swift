import Base

/// A payload of text with placeholders. Only one with `%stamp` can be checked.
///
/// ```
///   stamp:  "~apus" | the `MessageStamp` and a checksum of the other text, in 40 letters
/// ```
package struct PayloadTemplate: Sendable {
    private static let marker = Array("~apus".utf8)
    private static let byteCount = MessageStamp.size + 4

    private let before: TextPattern
    private let after: TextPattern?

    package init(_ text: String) {
        let stamp = text.firstRange(of: "%stamp")
        before = TextPattern(String(text[..<(stamp?.lowerBound ?? text.endIndex)]), hasTime: true)
        after = stamp.map { TextPattern(String(text[$0.upperBound...]), hasTime: true) }
    }

    package var hasStamp: Bool { after != nil }

    /// A message that is sent again gets the same text.
    func text(_ stamp: MessageStamp, _ values: PatternValues, stampOffset: UInt64 = 0) -> [UInt8] {
        var (stamp, values) = (stamp, values)
        // `PacketIDWindow` does not keep this bit.
        stamp.intended &= ~1
        values.intended = stamp.intended &- stampOffset
        var random = SeededRandom(
            seed: UInt64(stamp.tag) << 56 | UInt64(stamp.stream) << 32 | UInt64(stamp.sequence))
        var text = before.text(values, &random)
        guard let tail = after?.text(values, &random) else { return text }
        let checksum = UInt32(truncatingIfNeeded: BucketHash.hash(text) &+ BucketHash.hash(tail))
        text += Self.marker
        withUnsafeTemporaryAllocation(byteCount: Self.byteCount, alignment: 8) { bytes in
            stamp.write(to: bytes.baseAddress.unsafelyUnwrapped)
            bytes.storeBytes(of: checksum, toByteOffset: MessageStamp.size, as: UInt32.self)
            for byte in bytes {
                text.append(0x61 + byte >> 4)
                text.append(0x61 + byte & 15)
            }
        }
        return text + tail
    }

    /// Nil if the payload has no stamp.
    static func read(_ payload: UnsafeRawBufferPointer) -> (stamp: MessageStamp, isIntact: Bool)? {
        let (marker, size) = (marker, marker.count + 2 * byteCount)
        guard payload.count >= size,
            let start = (0...payload.count - size).first(where: {
                payload[$0] == marker[0] && payload[$0...].starts(with: marker)
            })
        else { return nil }
        let checksum =
            BucketHash.hash(.init(rebasing: payload[..<start]))
            &+ BucketHash.hash(.init(rebasing: payload[(start + size)...]))
        return withUnsafeTemporaryAllocation(byteCount: byteCount, alignment: 8) { bytes in
            for index in 0..<byteCount {
                let at = start + marker.count + 2 * index
                bytes[index] = (payload[at] &- 0x61) << 4 | (payload[at + 1] &- 0x61)
            }
            let stored = bytes.load(fromByteOffset: MessageStamp.size, as: UInt32.self)
            return (
                MessageStamp(bytes.baseAddress.unsafelyUnwrapped),
                stored == UInt32(truncatingIfNeeded: checksum)
            )
        }
    }
}
