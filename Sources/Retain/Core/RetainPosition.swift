import Base

/// The position of a scan over the topics of all retain ranges. It remains valid when ranges split
/// during the scan.
///
/// Ranges are scanned in key order, and each range returns its topics in topic order. When a range
/// splits, its upper half therefore resumes at the topic that the scan of the whole range had
/// reached:
/// ```
///   before the split  [ key, from "m"                      ][ from the beginning ...
///   after the split   [ key, from "m" ][ follows, from "m" ][ from the beginning ...
/// ```
/// The position holds one part for each split that the scan has encountered but not yet passed, and
/// one for the remaining key space.
package struct RetainPosition: Equatable, Sendable {
    private struct Part: Equatable {
        var key: [UInt8]
        var cursor: [UInt8]
    }

    /// The part that is being scanned, and the parts after it, with the nearest one last.
    private var current: Part
    private var following: [Part] = []

    /// Creates a position at the start of the range that holds `key`.
    package init(key: [UInt8] = []) { current = Part(key: key, cursor: []) }

    /// The routing key of the range to query next.
    package var key: [UInt8] { current.key }
    /// The cursor within that range, or empty at its start.
    package var cursor: [UInt8] { current.cursor }
    /// The routing key of the following range. It is known once the current range has returned a
    /// page, and is nil for the last range.
    package var nextKey: [UInt8]? { following.last?.key }

    /// Advances past one page. `rangeEnd` is the end key that the range had when it returned the
    /// page, or nil if no further range needs to be queried. `cursor` is where to continue in the
    /// range, or nil if the range has no more topics. Returns false when the scan is complete.
    package mutating func advance(to cursor: [UInt8]?, rangeEnd: [UInt8]?) -> Bool {
        if let rangeEnd, nextKey.map(rangeEnd.lexicographicallyPrecedes) ?? true {
            following.append(Part(key: rangeEnd, cursor: current.cursor))
        }
        if let cursor {
            current.cursor = cursor
            return true
        }
        guard let next = following.popLast() else { return false }
        current = next
        return true
    }

    /// For each part, the farthest first: key s32, cursor s16.
    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 64)
        for part in following + [current] {
            writer.append(lengthPrefixed32: part.key.span.bytes)
            writer.append(lengthPrefixed16: part.cursor)
        }
        return writer.array
    }

    /// Decodes a position. Empty input means the start of the scan. Returns nil if the bytes are
    /// malformed.
    package init?(_ bytes: RawSpan) {
        self.init()
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            guard let key = try? reader.takeLengthPrefixed32(bytes),
                let cursor = try? reader.takeLengthPrefixed16(bytes)
            else { return nil }
            following.append(Part(key: bytes.array(key), cursor: bytes.array(cursor)))
        }
        if let first = following.popLast() { current = first }
    }
}
