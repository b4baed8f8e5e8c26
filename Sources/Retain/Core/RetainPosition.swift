import Base

/// Where a walk over the topics of all retain ranges stands, however ranges are cut meanwhile.
///
/// Ranges take turns in the order of their keys, and each gives its topics in their own order. So
/// the upper half of a range that is cut goes on from the topic that the whole had come to:
/// ```
///  before the cut   [ key, from "m"                      ][ from the beginning ...
///  after it         [ key, from "m" ][ follows, from "m" ][ from the beginning ...
/// ```
/// Holds one part for each cut that it has met and not yet passed, and one for the rest.
package struct RetainPosition: Equatable, Sendable {
    private struct Part: Equatable {
        var key: [UInt8]
        var cursor: [UInt8]
    }

    /// The one whose turn it is, and those that follow with the nearest last.
    private var current: Part
    private var following: [Part] = []

    /// The beginning of the range that holds `key`.
    package init(key: [UInt8] = []) { current = Part(key: key, cursor: []) }

    /// Finds the range that is to be asked.
    package var key: [UInt8] { current.key }
    /// Where that range goes on; empty at its beginning.
    package var cursor: [UInt8] { current.cursor }
    /// Finds the range behind it, once it has given a page; nil behind the last.
    package var nextKey: [UInt8]? { following.last?.key }

    /// Passes a page of a range that ended before `rangeEnd` when it gave it (nil: no further range
    /// is to be asked), and goes on at `cursor` (nil: it has no more). False at the walk's end.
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

    /// No bytes are the beginning. Nil for bytes that are no position.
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
