import Base
import FoundationEssentials

/// A multiset of messages in a fixed space: an invertible Bloom lookup table.
///
/// The members of a shared group in one generator get an arbitrary part of each stream, and a list
/// of it would grow with the run. Instead each generator adds its deliveries to a sketch. The merge
/// sums the sketches and subtracts each message once. What remains are the missing and the repeated
/// messages, and up to `capacity` of them can be listed exactly.
///
/// ```
///   a message is in one cell of each of 4 tables;   a cell:  count | sum of keys | sum of hashes
/// ```
/// A cell with copies of only one message reveals its key. Removing that message frees further
/// cells. See Goodrich and Mitzenmacher, "Invertible Bloom Lookup Tables", 2011.
package struct MessageSketch: Sendable {
    /// A message, by its stream and its sequence number.
    package struct Key: Hashable, Sendable {
        fileprivate let bits: Int

        fileprivate init(bits: Int) { self.bits = bits }

        package init(stream: UInt32, sequence: UInt32) { bits = Int(stream) << 32 | Int(sequence) }

        package var stream: UInt32 { UInt32(truncatingIfNeeded: bits >> 32) }
        package var sequence: UInt32 { UInt32(truncatingIfNeeded: bits) }
    }

    private static let tableCount = 4
    private static let cellWords = 3

    /// The cells of all tables. Sums wrap.
    private var words: [Int]

    /// Takes 36 bytes for each unit of `capacity`. Listing needs 1.3 cells a message, and gets 1.5.
    package init(capacity: Int) {
        let width = max(capacity * 3 / 2 / Self.tableCount, 1)
        words = Array(repeating: 0, count: width * Self.tableCount * Self.cellWords)
    }

    package mutating func add(_ key: Key, copies: Int = 1) {
        let hash = Self.hash(key, salt: Self.tableCount)
        for table in 0..<Self.tableCount {
            let cell = cell(of: key, in: table)
            words[cell] &+= copies
            words[cell + 1] &+= copies &* key.bits
            words[cell + 2] &+= copies &* hash
        }
    }

    /// Both must have the same capacity.
    package mutating func add(_ other: MessageSketch) {
        for index in 0..<min(words.count, other.words.count) { words[index] &+= other.words[index] }
    }

    /// The messages whose number of copies is not zero. Nil if there are too many to list.
    package func listed() -> [Key: Int]? {
        var rest = self
        var found: [Key: Int] = [:]
        var candidates = Array(stride(from: 0, to: words.count, by: Self.cellWords))
        while let cell = candidates.popLast(), found.count < words.count {
            guard let key = rest.onlyKey(in: cell), found[key] == nil else { continue }
            let copies = rest.words[cell]
            found[key] = copies
            rest.add(key, copies: 0 &- copies)
            candidates += (0..<Self.tableCount).map { self.cell(of: key, in: $0) }
        }
        return rest.words.allSatisfy { $0 == 0 } ? found : nil
    }

    private func onlyKey(in cell: Int) -> Key? {
        let copies = words[cell]
        let (bits, isUndefined) = words[cell + 1].dividedReportingOverflow(by: copies)
        guard !isUndefined, bits &* copies == words[cell + 1] else { return nil }
        let key = Key(bits: bits)
        return copies &* Self.hash(key, salt: Self.tableCount) == words[cell + 2] ? key : nil
    }

    /// The index of the cell's first word.
    private func cell(of key: Key, in table: Int) -> Int {
        let width = words.count / Self.cellWords / Self.tableCount
        let column = UInt(bitPattern: Self.hash(key, salt: table)).multipliedFullWidth(
            by: UInt(width))
        return (table * width + Int(column.high)) * Self.cellWords
    }

    private static func hash(_ key: Key, salt: Int) -> Int {
        // A key has 56 bits.
        var random = SeededRandom(seed: UInt64(truncatingIfNeeded: key.bits ^ (salt << 56)))
        return Int(truncatingIfNeeded: random.next())
    }
}

/// The words in Base64. All supported processors are little-endian.
extension MessageSketch: Codable {
    package init(from decoder: any Decoder) throws {
        words = try decoder.singleValueContainer().decode(Data.self).withUnsafeBytes { bytes in
            (0..<bytes.count / 8).map { bytes.loadUnaligned(fromByteOffset: $0 * 8, as: Int.self) }
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(words.withUnsafeBytes { Data($0) })
    }
}
