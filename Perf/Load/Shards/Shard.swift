/// One of several generators that run a scenario together.
///
/// ```
///   a group of 10 in 4 shards   shard:    1 1 1 | 2 2 2 | 3 3 | 4 4
///                               index:    0 1 2 | 3 4 5 | 6 7 | 8 9
///                               ordinal:  0 4 8 | 1 5 9 | 2 6 | 3 7
/// ```
/// Clients connect and publish in the order of their ordinals, so that each generator has an even
/// part of a rate at every moment. Indices and stream numbers are the same in all shards.
package struct Shard: Sendable, Equatable {
    /// The merge compares each pair of clocks through every third one.
    package static let countMax = 256
    /// The only generator of a run.
    package static let whole = Shard(position: 0, count: 1)

    /// From 0 to `count - 1`. People count from 1.
    package let position: Int
    package let count: Int

    package init(position: Int, count: Int) {
        self.position = position
        self.count = count
    }

    /// Reads `K/N`.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let number = Int(parts[0]), let count = Int(parts[1]),
            (1...Self.countMax).contains(count), (1...count).contains(number)
        else { return nil }
        self.init(position: number - 1, count: count)
    }

    /// The indices of this shard's clients in a group of `clients`.
    package func share(of clients: Int) -> Range<Int> {
        let (each, rest) = clients.quotientAndRemainder(dividingBy: count)
        let first = position * each + min(position, rest)
        return first..<first + each + (position < rest ? 1 : 0)
    }

    /// `index` is in this shard's share of a group of `clients`.
    package func ordinal(of index: Int, among clients: Int) -> Int {
        (index - share(of: clients).lowerBound) * count + position
    }
}
