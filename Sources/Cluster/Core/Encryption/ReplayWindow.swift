/// Which numbers of a sender have come: each is taken once, and none that is far behind the latest.
///
/// ```
///  taken, or too old to tell | last 960 numbers: a bit each | not come yet
///                                                       latest
/// ```
/// A ring of bits; a word is cleared when the latest number enters it.
package struct ReplayWindow: Equatable, Sendable {
    /// A number may come so much later than a higher one.
    package static let reach = 960
    private static let words = 16

    private var bits = [UInt64](repeating: 0, count: words)
    private var latest: UInt64 = 0

    package init() {}

    /// Whether the number may still come. It is taken by `take`, once its bytes are proven genuine.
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
