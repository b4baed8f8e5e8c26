import Policy
import Testing

@Suite("A node's journal")
struct NodeJournalTests {
    @Test("the newest entries are kept, within the limits of count and size")
    func bounded() {
        let journal = NodeJournal(countMax: 360)
        for time in 1...UInt64(1_000) { journal.append(JournalEntry(time: time)) }
        #expect(journal.entries(from: 0).map(\.time) == Array(641...1_000))
        #expect(journal.entries(from: 999).count == 2)
        let large = String(repeating: "x", count: NodeJournal.bytesMax / 3)
        for _ in 0..<5 { journal.append(JournalEntry(time: 0, texts: [large])) }
        #expect(journal.entries(from: 0).count == 2)
    }
}
