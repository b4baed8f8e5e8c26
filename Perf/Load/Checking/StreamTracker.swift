import Base

/// Tracks which messages of one stream one subscriber has received. Detects loss, duplicates and
/// reordering exactly.
///
/// ```
///   0 ........ next - 1 | next ...        a bit marks each skipped sequence not seen yet
/// ```
/// Takes 24 bytes. The bit set is allocated at the first gap. A gap may span at most `gapMax`
/// messages.
package struct StreamTracker {
    /// A larger jump in sequence numbers counts as a corrupt message, not as loss.
    package static let gapMax: UInt32 = 1 << 26

    /// One more than the highest sequence number seen.
    private(set) var next: UInt32 = 0
    /// The index of the 64-bit word that `missing[0]` represents, and the number of words in
    /// `missing`.
    private var firstWord: UInt32 = 0
    private var wordCount: UInt32 = 0
    private var missing: UnsafeMutablePointer<UInt64>?

    package init() {}

    /// A tracker that has seen exactly these messages.
    package init(seen: RangeSet<UInt32>) {
        for range in seen.ranges {
            if range.lowerBound > next { skip(to: range.lowerBound) }
            next = range.upperBound
        }
    }

    /// The messages seen at least once.
    package var seen: RangeSet<UInt32> {
        var seen = RangeSet<UInt32>()
        var start: UInt32 = 0
        for word in 0..<wordCount {
            var bits = missing?[Int(word)] ?? 0
            while bits != 0 {
                let sequence = (firstWord + word) << 6 + UInt32(bits.trailingZeroBitCount)
                seen.insert(contentsOf: start..<sequence)
                start = sequence + 1
                bits &= bits - 1
            }
        }
        seen.insert(contentsOf: start..<next)
        return seen
    }

    package enum Arrival {
        /// The next expected message, or one after a gap.
        case inOrder
        /// The message fills a gap, so a later one overtook it.
        case late
        case duplicate
        case impossible
    }

    package mutating func note(_ sequence: UInt32) -> Arrival {
        if sequence == next, sequence < .max {
            next &+= 1
            return .inOrder
        }
        return recordOutOfSequence(sequence)
    }

    @inline(never)
    private mutating func recordOutOfSequence(_ sequence: UInt32) -> Arrival {
        if sequence > next {
            guard sequence - next <= Self.gapMax, sequence < .max else { return .impossible }
            skip(to: sequence)
            next = sequence + 1
            return .inOrder
        }
        guard isMissing(sequence) else { return .duplicate }
        setMissing(sequence, false)
        return .late
    }

    /// The number of messages seen at least once.
    package var distinctCount: Int { Int(next) - missingCount }

    package var missingCount: Int {
        guard let missing else { return 0 }
        return (0..<Int(wordCount)).reduce(0) { $0 + missing[$1].nonzeroBitCount }
    }

    /// The lowest sequence number that has not been seen.
    var firstUnseen: UInt32 {
        guard let missing, let word = (0..<wordCount).first(where: { missing[Int($0)] != 0 })
        else { return next }
        return (firstWord + word) << 6 + UInt32(missing[Int(word)].trailingZeroBitCount)
    }

    package func hasSeen(_ sequence: UInt32) -> Bool { sequence < next && !isMissing(sequence) }

    /// It must be freed too.
    func copy() -> StreamTracker {
        guard let missing else { return self }
        var copy = self
        copy.missing = .allocate(capacity: Int(wordCount))
        copy.missing?.initialize(from: missing, count: Int(wordCount))
        return copy
    }

    package func free() { missing?.deallocate() }

    private mutating func skip(to sequence: UInt32) {
        reserve(upTo: sequence)
        for skipped in next..<sequence { setMissing(skipped, true) }
    }

    private func isMissing(_ sequence: UInt32) -> Bool {
        guard let missing, sequence >> 6 >= firstWord, sequence >> 6 < firstWord + wordCount
        else { return false }
        return missing[Int(sequence >> 6 - firstWord)] >> (sequence & 63) & 1 == 1
    }

    private func setMissing(_ sequence: UInt32, _ value: Bool) {
        guard let missing else { return }
        let bit: UInt64 = 1 << UInt64(sequence & 63)
        if value {
            missing[Int(sequence >> 6 - firstWord)] |= bit
        } else {
            missing[Int(sequence >> 6 - firstWord)] &= ~bit
        }
    }

    private mutating func reserve(upTo sequence: UInt32) {
        if missing == nil { firstWord = next >> 6 }
        let wanted = sequence >> 6 - firstWord + 1
        guard wanted > wordCount else { return }
        let capacity = max(wanted, wordCount * 2, 8)
        let larger = UnsafeMutablePointer<UInt64>.allocate(capacity: Int(capacity))
        larger.initialize(repeating: 0, count: Int(capacity))
        if let missing {
            larger.update(from: missing, count: Int(wordCount))
            missing.deallocate()
        }
        missing = larger
        wordCount = capacity
    }
}
