/// Works out which messages a shared group has received, from the sketches of all its generators.
///
/// Call `expect` for each stream, then `reconcile`, then `received` for each stream.
package struct SharedReceipts {
    private let streams: [UInt32]
    private var sketch: MessageSketch?
    /// By the position of the stream: the number of deliveries, and the messages that were
    /// subtracted from the sketch.
    private var copies: [Int]
    private var expected: [RangeSet<UInt32>]
    /// By stream and sequence number: the deliveries more or fewer than expected.
    private var differences: [UInt32: [(sequence: UInt32, copies: Int)]]?

    package init(_ parts: [SharedDeliveries], _ streams: [UInt32]) {
        self.streams = streams
        sketch = parts.first?.sketch
        for part in parts.dropFirst() { sketch?.add(part.sketch) }
        copies = streams.indices.map { position in
            parts.reduce(0) { $0 + Int($1.copies.values[position]) }
        }
        expected = streams.map { _ in RangeSet() }
    }

    /// `spans` reach from each member's first to its last message. The messages of a time without
    /// members are outside them, and so take no room in the sketch.
    package mutating func expect(_ spans: RangeSet<UInt32>, at position: Int) {
        expected[position] = spans
        for sequence in spans.ranges.joined() {
            sketch?.add(.init(stream: streams[position], sequence: sequence), copies: -1)
        }
    }

    /// Returns false if there are too many differences. `received` then relies on counts.
    package mutating func reconcile() -> Bool {
        differences = sketch?.listed()?.reduce(into: [:]) {
            $0[$1.key.stream, default: []].append(($1.key.sequence, $1.value))
        }
        return differences != nil
    }

    package func received(
        at position: Int, owed: RangeSet<UInt32>
    ) -> (seen: RangeSet<UInt32>, extraCopies: Int) {
        guard let differences else { return estimate(at: position, owed: owed) }
        var seen = expected[position]
        var extraCopies = 0
        for (sequence, difference) in differences[streams[position]] ?? [] where sequence < .max {
            let copies = difference + (seen.contains(sequence) ? 1 : 0)
            if copies > 0 {
                seen.insert(contentsOf: sequence..<sequence + 1)
                extraCopies += copies - 1
            } else {
                seen.remove(contentsOf: sequence..<sequence + 1)
            }
        }
        return (seen, extraCopies)
    }

    /// The best case for the broker: no copy is repeated needlessly, and the missing messages are
    /// first of all those that it did not owe.
    private func estimate(
        at position: Int, owed: RangeSet<UInt32>
    ) -> (seen: RangeSet<UInt32>, extraCopies: Int) {
        var seen = expected[position]
        var missing = seen.size - copies[position]
        let extraCopies = max(-missing, 0)
        for range in Array(seen.subtracting(owed).ranges) + seen.intersection(owed).ranges
        where missing > 0 {
            let count = min(missing, range.count)
            seen.remove(contentsOf: range.lowerBound..<range.lowerBound + UInt32(count))
            missing -= count
        }
        return (seen, extraCopies)
    }
}

/// The deliveries to one loop's members of a shared group.
package struct SharedDeliveries: Sendable, Codable {
    fileprivate var sketch: MessageSketch
    /// Their number, by the position of the stream.
    fileprivate var copies: PackedNumbers

    package init(streams: Int, capacity: Int) {
        sketch = MessageSketch(capacity: capacity)
        copies = PackedNumbers(Array(repeating: 0, count: streams))
    }

    package mutating func add(_ message: MessageSketch.Key, at position: Int) {
        sketch.add(message)
        copies.values[position] &+= 1
    }
}

extension RangeSet<UInt32> {
    /// The number of messages.
    package var size: Int { ranges.reduce(0) { $0 + $1.count } }
}
