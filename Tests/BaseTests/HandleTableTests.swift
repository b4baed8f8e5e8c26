import Base
import Testing

@Suite("Handle table")
struct HandleTableTests {
    /// Two handles share each tag.
    private func tag(_ handle: UInt32) -> UInt32 {
        UInt32(truncatingIfNeeded: TableHash(seed: 1).hash(UInt64(handle / 2)))
    }

    private func matches(_ handle: UInt32, in table: borrowing HandleTable) -> Int {
        var (position, count) = (Int(tag(handle)), 0)
        while true {
            let found = table.candidate(tag(handle), &position)
            if found == 0 { return count }
            if found == handle { count += 1 }
        }
    }

    @Test("a large table resizes over many changes, and finds each handle once meanwhile")
    func resizesInSteps() {
        var table = HandleTable()
        var live: Range<UInt32> = 1..<1
        var (checks, faults) = (0, 0)
        for step in 0..<240_000 {
            // Three of four changes insert in the first half, and remove in the second.
            if (step % 4 < 3) == (step < 120_000) || live.isEmpty {
                table.insert(tag(live.upperBound), live.upperBound)
                live = live.lowerBound..<live.upperBound + 1
            } else {
                table.replace(tag(live.lowerBound), live.lowerBound, with: .max)
                if !table.remove(tag(live.lowerBound), .max) { faults += 1 }
                live = live.dropFirst()
            }
            guard table.slotCount.nonzeroBitCount == 2, step % 200 == 0 else { continue }
            checks += 1
            for handle in live { faults += abs(matches(handle, in: table) - 1) }
            var sum = 0
            for position in 0..<table.slotCount { sum += Int(table.handle(at: position)) }
            if sum != live.reduce(0, { $0 + Int($1) }) { faults += 1 }
        }
        let slotCount = table.slotCount
        #expect(faults == 0 && checks > 20 && slotCount == 64)
    }
}
