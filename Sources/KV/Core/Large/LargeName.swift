import Base

/// Identifies a large record at the loop that offers it. The bytes of a name never change.
///
/// ```
///   kind u8 | store u8 | range number u64 | era u64 | number u64 | variant u64
/// ```
package struct LargeName: Hashable, Sendable, WireRecord {
    /// Decides which part of a loop handles the frames of a transfer.
    package enum Kind: UInt8, Sendable {
        /// A log entry. The era is its term, and the number is its index.
        case entry = 1
        /// The commands of a batch: its lane's epoch, its number, and its boundary version.
        case batch = 2
        /// A message between workers.
        case message = 3
    }

    package var kind: Kind
    package var range: RangeID
    package var era: UInt64
    package var number: UInt64
    package var variant: UInt64

    package init(_ kind: Kind, range: RangeID, era: UInt64, number: UInt64, variant: UInt64 = 0) {
        self.kind = kind
        self.range = range
        self.era = era
        self.number = number
        self.variant = variant
    }

    package static var blank: Self { Self(.entry, range: .blank, era: 0, number: 0) }

    /// The kind in a frame of kind `largeWanted` or `largePart`.
    package static func kind(of body: RawSpan) -> Kind? {
        body.byteCount > 0 ? Kind(rawValue: body.unsafeLoad(as: UInt8.self)) : nil
    }

    package mutating func code(_ wire: inout Wire) {
        var raw = kind.rawValue
        wire.field(&raw)
        kind = wire.require(Kind(rawValue: raw), or: .entry)
        wire.field(&range)
        wire.field(&era)
        wire.field(&number)
        wire.field(&variant)
    }
}
