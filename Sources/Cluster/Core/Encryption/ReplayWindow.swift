/// A sliding window over one sender's sequence numbers. It accepts each number once, and rejects
/// numbers far behind the latest.
///
/// ```
///   too old, rejected | last 960 numbers: one bit each | not yet received
///                                                latest
/// ```
/// The bits form a ring. A word is cleared when the latest number advances into it.
package struct ReplayWindow: Equatable, Sendable {
    /// How far behind the latest number a number may arrive.
    package static let reach = 960
    private static let words = 16

    private var bits = [UInt64](repeating: 0, count: words)
    private var latest: UInt64 = 0

    package init() {}

    /// Returns whether the number is acceptable. Call `take` to record it once the message has been
    /// authenticated.
    package func admits(_ number: UInt64) -> Bool {
        if number > latest { return true }
        guard number > 0, latest - number < UInt64(Self.reach) else { return false }
        return bits[Self.word(number)] & Self.bit(number) == 0
    }

    package mutating func take(_ number: UInt64) {
        if number > latest {
            let entered = min(number / 64 - latest / 64, UInt64(Self.words))
            for step in 0..<entered { bits[Self.word(number - step * 64)] = 0 }
            latest = number
        }
        bits[Self.word(number)] |= Self.bit(number)
    }

    private static func word(_ number: UInt64) -> Int { Int(number / 64 % UInt64(words)) }
    private static func bit(_ number: UInt64) -> UInt64 { 1 << (number % 64) }
}
