/// The layout of an offset in a partition of a stream. It is part of the storage format.
///
/// ```
///   recoveries of the range (16 bits) | consecutive number (48 bits)
/// ```
/// A recovery may lose the newest messages. It raises the upper part, so that their offsets are
/// never given to other messages.
package enum StreamOffset {
    /// Enough for a million messages a second over eight years.
    private static var numberBits: UInt64 { 48 }

    /// The lowest offset after this many recoveries.
    static func first(afterRecoveries count: UInt64) -> UInt64 { count << numberBits }

    /// The consecutive part of an offset.
    static func number(of offset: UInt64) -> UInt64 { offset & (1 << numberBits - 1) }

    /// The difference of two offsets counts messages only if this is equal for both.
    package static func recoveries(before offset: UInt64) -> UInt64 { offset >> numberBits }
}
