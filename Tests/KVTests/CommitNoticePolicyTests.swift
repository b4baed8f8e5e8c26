import Base
import KV
import Testing

@Suite("Which commit notices may wait")
struct CommitNoticePolicyTests {
    /// A range's policy after enough proposals at tick 0 to make the range busy.
    private struct BusyRange {
        private var policy = CommitNoticePolicy()
        private let store: StoreKind

        init(_ store: StoreKind = .inbox) {
            self.store = store
            for _ in 0..<CommitNoticePolicy.busyProposals {
                let isDeferred = defers()
                #expect(!isDeferred)
            }
        }

        /// Proposes an entry with one item.
        mutating func defers(_ kind: EntryKind = .commands, bytes: Int = 0, tick: Int = 0) -> Bool {
            var writer = ByteWriter()
            writer.append(UInt8(1))
            writer.append(bigEndian: UInt64(0))
            writer.append(bigEndian: UInt32(11 + bytes))
            writer.append(kind.rawValue)
            writer.append([UInt8](repeating: 0, count: 10 + bytes))
            return writer.array.withRawSpan { policy.defersNotice(of: $0, in: store, tick: tick) }
        }
    }

    @Test("only small entries of commands wait")
    func kinds() {
        var range = BusyRange()
        let deferred = EntryKind.allCases.filter { range.defers($0) }
        #expect(deferred == [.commands])
        let isLargeDeferred = range.defers(bytes: CommitNoticePolicy.entryBytesMax)
        #expect(!isLargeDeferred)
    }

    @Test("only entries of inbox ranges wait")
    func stores() {
        let deferred = StoreKind.allCases.filter { store in
            var range = BusyRange(store)
            return range.defers()
        }
        #expect(deferred == [.inbox])
    }

    @Test("a range is no longer busy after a tick without a proposal")
    func pause() {
        var range = BusyRange()
        let results = [1, 2, 4, 4].map { range.defers(tick: $0) }
        #expect(results == [true, true, false, false])
    }
}
