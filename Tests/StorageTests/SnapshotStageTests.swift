import Base
import KV
import RangeSimulation
import TestKit
import Testing

/// Transfers a range from one node's state store to another's.
@Suite("Snapshots of ranges")
struct SnapshotStageTests {
    static let range = RangeID(store: .inbox, number: 7)

    static let history = TermHistory(from: LogPosition(index: 1, term: 1))

    static func state(
        _ range: RangeID, _ bounds: KeyBounds, index: UInt64, summary: [UInt8] = []
    ) -> AppliedState {
        var state = AppliedState(
            RangeDescriptor(id: range, bounds: bounds, leader: nil, voters: [NodeID(1), NodeID(2)]))
        state.logIndex = index
        state.logTerm = 3
        state.summary = summary
        return state
    }

    static func fill(
        _ store: any StateStore, _ states: [AppliedState], _ rows: [(key: [UInt8], value: [UInt8])]
    ) throws {
        let all = (states.map(\.row) + rows).sorted {
            $0.key.lexicographicallyPrecedes($1.key)
        }
        try store.ingest { writer in
            for row in all {
                row.key.withRawSpan { key in row.value.withRawSpan { writer.put(key, $0) } }
            }
        }
    }

    private struct Rig {
        let directory: TemporaryDirectory
        let from: any StateStore
        let to: any StateStore
        let source: SnapshotStage
        let target: SnapshotStage
        /// The range's rows on the sender.
        let rows: [(key: [UInt8], value: [UInt8])]

        init(_ choice: StoreChoice) throws {
            directory = try TemporaryDirectory()
            from = try choice.make(directory)
            to = MemoryStateStore()
            source = SnapshotStage(from)
            target = SnapshotStage(to)
            let store = StoreKind.inbox.rawValue
            // One row is larger than a snapshot part.
            rows = (0..<40).map { number in
                let size = number == 20 ? 3 * SnapshotLimits.partBytesMax : 20_000
                return ([store, 0x20, UInt8(number)], Array(repeating: UInt8(number), count: size))
            }
            let bounds = KeyBounds(start: [0x20], end: [0x30])
            try SnapshotStageTests.fill(
                from, [SnapshotStageTests.state(range, bounds, index: 90, summary: [1, 2])],
                rows + [([store, 0x10], [1]), ([store, 0x30], [2])])
        }

        func parts() throws -> [SnapshotPart] {
            var parts: [SnapshotPart] = []
            repeat {
                let next = try source.read(range, number: 5, at: parts.last?.end ?? 0)
                parts.append(try #require(next))
            } while parts.last?.isLast != true
            return parts
        }
    }

    @Test(
        "an installed snapshot replaces the range's rows with the sender's",
        arguments: StoreChoice.allCases)
    func moves(choice: StoreChoice) throws {
        let rig = try Rig(choice)
        let store = StoreKind.inbox.rawValue
        let old = KeyBounds(start: [0x20], end: [0x40])
        try Self.fill(
            rig.to, [Self.state(Self.range, old, index: 4)],
            [([store, 0x10], [7]), ([store, 0x20, 0xFF], [8]), ([store, 0x39], [9])])
        let parts = try rig.parts()
        #expect(
            parts.count > 5 && parts.allSatisfy { $0.bytes.count <= SnapshotLimits.partBytesMax })
        for part in parts.dropLast() {
            #expect(try rig.target.take(part, of: Self.range, number: 5) == .more)
        }
        // The target store is unchanged until the last part has arrived.
        #expect(try rig.to.get([store, 0x39]) == [9])
        #expect(
            try rig.target.take(parts[parts.count - 1], of: Self.range, number: 5)
                == .complete(Self.history))
        let state = try rig.target.install(Self.range, replacing: old)
        #expect(state?.logIndex == 90 && state?.summary == [1, 2])
        let kept: [[UInt8]] = [[store, 0x10], [7]]
        let expected = kept + rig.rows.flatMap { [$0.key, $0.value] }
        #expect(try rig.to.all(KeyBounds(prefix: [store])) == expected)
        #expect(try AppliedState.all(in: rig.to).map(\.logIndex) == [90])
    }

    @Test(
        "later writes do not change a snapshot that is being sent", arguments: StoreChoice.allCases)
    func isOfOneMoment(choice: StoreChoice) throws {
        let rig = try Rig(choice)
        let first = try #require(try rig.source.read(Self.range, number: 5, at: 0))
        try Self.fill(rig.from, [], rig.rows.map { ($0.key, [0]) })
        // Reading a lost part again returns the same part.
        #expect(try rig.source.read(Self.range, number: 5, at: 0) == first)
        #expect(try rig.source.read(Self.range, number: 5, at: 1) == nil)
        for part in try rig.parts() {
            #expect(part.position.index == 90)
            _ = try rig.target.take(part, of: Self.range, number: 5)
        }
        _ = try rig.target.install(Self.range, replacing: nil)
        #expect(try rig.to.get(rig.rows[3].key) == rig.rows[3].value)
    }

    @Test(
        "a corrupt, duplicate or missing part aborts the transfer", arguments: Seed.series(3))
    func refuses(seed: Seed) throws {
        let rig = try Rig(.memory)
        let parts = try rig.parts()
        var random = seed.random()
        for _ in 0..<30 {
            var damaged = parts
            let position = random.below(parts.count)
            switch random.below(3) {
            case 0 where !damaged[position].bytes.isEmpty:
                damaged[position].bytes[random.below(damaged[position].bytes.count)] ^= 1 << 3
            case 1: damaged.insert(damaged[position], at: position)
            default: damaged.remove(at: position)
            }
            // The first part may arrive twice, which restarts the transfer.
            if damaged == parts || damaged.dropFirst() == parts[...] { continue }
            for part in damaged {
                if case .refused = try rig.target.take(part, of: Self.range, number: 5) { break }
            }
            #expect(try rig.target.install(Self.range, replacing: nil) == nil)
            #expect(try rig.to.all().isEmpty)
        }
    }

    @Test("a part may end at any byte, but the last one not within a value", arguments: 1...9)
    func endsAnywhere(partBytes: Int) throws {
        let (from, to) = (MemoryStateStore(), MemoryStateStore())
        let rows: [(key: [UInt8], value: [UInt8])] = (0..<12).map { number in
            ([StoreKind.inbox.rawValue, UInt8(number)], Array(0..<UInt8(number)))
        }
        try Self.fill(from, [Self.state(Self.range, .all, index: 90)], rows)
        let (source, target) = (SnapshotStage(from), SnapshotStage(to))
        var stream: [UInt8] = []
        while let part = try source.read(Self.range, number: 5, at: UInt64(stream.count)) {
            stream += part.bytes
            if part.isLast { break }
        }
        func send(_ count: Int) throws -> [SnapshotIntake.Verdict] {
            try stride(from: 0, to: count, by: partBytes).map { start in
                let end = min(start + partBytes, count)
                let part = SnapshotPart(
                    position: LogPosition(index: 90, term: 3), offset: UInt64(start),
                    sum: Checksum.crc32c(Array(stream[..<end])), isLast: end == count,
                    bytes: Array(stream[start..<end]))
                return try target.take(part, of: Self.range, number: 5)
            }
        }
        #expect(try send(stream.count - 1).last == .refused("ends within a row"))
        #expect(try send(stream.count).last == .complete(Self.history))
        #expect(try target.install(Self.range, replacing: nil) != nil)
        #expect(try to.all() == from.all())
    }

    @Test("an incoming snapshot is discarded when the disk is low on space")
    func leavesRoom() throws {
        let rig = try Rig(.memory)
        let parts = try rig.parts()
        #expect(try rig.target.take(parts[0], of: Self.range, number: 5) == .more)
        let verdict = try rig.target.take(
            parts[1], of: Self.range, number: 5, freeBytes: 0)
        #expect(verdict == .postponed)
        let next = try rig.target.take(parts[1], of: Self.range, number: 5)
        #expect(next == .refused("no matching transfer is in progress"))
    }

    @Test("a full disk takes a snapshot only if it frees space", arguments: [true, false])
    func freesSpace(isSmaller: Bool) throws {
        let rig = try Rig(.memory)
        let old = [UInt8](repeating: 1, count: isSmaller ? 3 << 20 : 1 << 20)
        try Self.fill(rig.to, [], [([StoreKind.inbox.rawValue, 0x21], old)])
        let verdicts = try rig.parts().map {
            try rig.target.take($0, of: Self.range, number: 5, mayGrow: false)
        }
        #expect(verdicts.contains(.postponed) != isSmaller)
    }

    @Test("a snapshot is not installed while another range covers its keys")
    func waitsForTheCut() throws {
        let rig = try Rig(.memory)
        let whole = RangeID(store: .inbox, number: 1)
        for (bounds, isTaken) in [
            (KeyBounds.all, false), (KeyBounds(start: [], end: [0x20]), true),
        ] {
            try Self.fill(rig.to, [Self.state(whole, bounds, index: 9)], [])
            rig.source.close(5)
            for part in try rig.parts() {
                _ = try rig.target.take(part, of: Self.range, number: 5)
            }
            #expect((try rig.target.install(Self.range, replacing: nil) != nil) == isTaken)
        }
        try rig.target.remove(Self.range, KeyBounds(start: [0x20], end: [0x30]))
        #expect(try AppliedState.all(in: rig.to).map(\.descriptor.id) == [whole])
        #expect(try rig.to.all(KeyBounds(prefix: [StoreKind.inbox.rawValue])).isEmpty)
    }

    @Test("a snapshot does not replace a replica that is unknown to its home worker")
    func cutOffMeanwhile() throws {
        let rig = try Rig(.memory)
        let bounds = KeyBounds(start: [0x20], end: [0x30])
        try Self.fill(rig.to, [Self.state(Self.range, bounds, index: 120)], [])
        for part in try rig.parts() { _ = try rig.target.take(part, of: Self.range, number: 5) }
        #expect(try rig.target.install(Self.range, replacing: nil) == nil)
        #expect(try AppliedState.all(in: rig.to).map(\.logIndex) == [120])
    }
}
