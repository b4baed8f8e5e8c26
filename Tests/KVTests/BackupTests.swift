import Base
import KV
import RangeSimulation
import Testing

/// The read barrier that precedes an export, the export itself, and the loading of restored rows.
struct BackupTests {
    private let range = RangeID(store: .retain, number: 1)

    private func advance(
        _ barrier: ReadBarrier?, _ fixture: SplitFixture, at start: [UInt8] = []
    ) -> ReadBarrier? {
        let step = fixture.host.advance(barrier, of: .retain, at: start)
        if case .advanced(let next) = step { return next }
        return nil
    }

    /// Confirms the read requests that the host has sent.
    private func permit(_ fixture: SplitFixture, index: UInt64) throws {
        fixture.turn()
        for body in fixture.take(.readRequest) {
            var reader = ByteReader(body.span.bytes)
            var permit = try ReadPermit(body.span.bytes, reader: &reader)
            permit.index = index
            fixture.hear(.readPermit) { permit.encode(into: &$0) }
        }
        fixture.turn()
    }

    @Test("a barrier gets its index once a quorum has confirmed the leader and it is applied")
    func confirmed() throws {
        let fixture = SplitFixture()
        let barrier = try #require(advance(nil, fixture))
        #expect(barrier.index == nil)
        try permit(fixture, index: 3)
        #expect(advance(barrier, fixture) == barrier)
        fixture.append([9], to: fixture.range)
        fixture.commit()
        let confirmed = try #require(advance(barrier, fixture))
        #expect(confirmed.index == 3)
        // Later writes do not move the index, or a busy range would never be exported.
        fixture.append([10], to: fixture.range)
        fixture.commit()
        #expect(advance(confirmed, fixture) == confirmed)
    }

    @Test("a barrier is void after a change of leadership, even if the replica leads again")
    func deposed() throws {
        let fixture = SplitFixture()
        let barrier = try #require(advance(nil, fixture))
        fixture.elect(2, in: fixture.range, term: 3)
        let step = fixture.host.advance(barrier, of: .retain, at: [])
        #expect(step == .notLeader(LeaderFixture.address(2)))
        fixture.elect(1, in: fixture.range, term: 4)
        #expect(fixture.host.advance(barrier, of: .retain, at: []) == .notLeader(nil))
    }

    @Test("a sole voter needs no confirmation, and a key inside a range is refused")
    func alone() {
        let fixture = SplitFixture(voters: 1)
        #expect(advance(nil, fixture)?.index == 2)
        #expect(fixture.host.advance(nil, of: .retain, at: [5]) == .notBoundary)
    }

    private func store(_ rows: [(key: [UInt8], value: [UInt8])]) throws -> MemoryStateStore {
        let store = MemoryStateStore()
        let loader = StateLoader(store)
        for row in rows { try loader.put(.retain, key: row.key, value: row.value) }
        let bounds = KeyBounds(start: [], end: [100])
        try loader.finish([
            AppliedState(RangeDescriptor(id: range, bounds: bounds, leader: nil, voters: []))
        ])
        return store
    }

    private func open(
        _ number: UInt64, _ exports: StateExports, index: UInt64 = 1,
        changes: LayeredEngine = LayeredEngine()
    ) throws -> StateExports.Opening {
        let bounds = KeyBounds(start: [], end: [100])
        var state = AppliedState(
            RangeDescriptor(id: range, bounds: bounds, leader: nil, voters: []))
        state.logIndex = index
        let unwritten = UnwrittenChanges(of: state.descriptor, in: changes, after: nil)
        return try exports.open(
            number, of: .init(state: state, changes: unwritten), within: .all, now: .zero)
    }

    @Test(
        "an export has the changes that no checkpoint has stored",
        arguments: 1...20 as ClosedRange<UInt64>)
    func unwritten(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        func row() -> (key: [UInt8], value: [UInt8]) {
            var size = random.below(seed % 2 == 0 ? 20 : BackupLimits.partBytesMax / 4)
            // Such a value is read in pieces.
            if seed % 4 == 0, random.chance(percent: 20) { size += BackupLimits.partBytesMax }
            return (
                [UInt8(random.below(110))], Array(repeating: UInt8(random.below(256)), count: size)
            )
        }
        let stored = (0..<random.below(80)).map { _ in row() }
        var model = Dictionary(stored.map { ($0.key[0], $0.value) }) { $1 }
        let layer = LayeredEngine()
        var batch = WriteBatch()
        for (key, value) in (0..<random.below(80)).map({ _ in row() }) {
            let isDeleted = random.chance(percent: 40)
            if isDeleted { batch.delete(key: key) } else { batch.put(key: key, value: value) }
            model[key[0]] = isDeleted ? nil : value
        }
        layer.apply(batch)
        let exports = StateExports(try store(stored))
        #expect(try open(1, exports, index: 2, changes: layer) == .opened)
        var bytes: [UInt8] = []
        while let part = try exports.read(1, at: UInt64(bytes.count), now: .zero) {
            bytes += part.bytes
        }
        var rows: [[UInt8]] = []
        StateRows(bytes: bytes, count: 0, next: nil).forEach { rows.append($0.array + $1.array) }
        let expected = model.filter { $0.key < 100 }.sorted { $0.key < $1.key }
        #expect(rows == expected.map { [range.store.rawValue, $0.key] + $0.value })
    }

    @Test("an export has the range's rows as they were when it was opened, in bounded parts")
    func export() throws {
        let large = [UInt8](repeating: 7, count: BackupLimits.partBytesMax + 1)
        let store = try store([([2], [0]), ([100], [3]), ([1], large), ([2], [2])])
        let exports = StateExports(store)
        #expect(try open(1, exports, index: 0) == .outdated)
        #expect(try open(1, exports) == .opened)
        try store.deleteRange(.all)
        #expect(try exports.read(1, at: 5, now: .zero) == nil)
        var bytes: [UInt8] = []
        while let part = try exports.read(1, at: UInt64(bytes.count), now: .zero) {
            #expect(part.bytes.count <= BackupLimits.partBytesMax)
            #expect(part.isLast == (exports.count == 0))
            bytes += part.bytes
        }
        var values: [[UInt8]] = []
        StateRows(bytes: bytes, count: 2, next: nil).forEach { values.append($1.array) }
        #expect(values == [large, [2]])
    }

    @Test("an export without changes opens once the store has its index and its bounds")
    func stored() throws {
        let exports = StateExports(try store([([1], [7])]))
        func open(through index: UInt64, end: UInt8) throws -> StateExports.Opening {
            let bounds = KeyBounds(start: [], end: [end])
            var state = AppliedState(
                RangeDescriptor(id: range, bounds: bounds, leader: nil, voters: []))
            state.logIndex = 5
            let source = StateExports.Source(state: state, storedThrough: index)
            return try exports.open(1, of: source, within: .all, now: .zero)
        }
        #expect(try open(through: 2, end: 100) == .early)
        #expect(try open(through: 1, end: 50) == .outdated)
        #expect(try open(through: 1, end: 100) == .opened)
        #expect(try exports.read(1, at: 0, now: .zero)?.bytes.last == 7)
    }

    @Test("the number of exports is limited, and abandoned ones are closed")
    func limits() throws {
        let exports = StateExports(try store([]))
        for number in 0..<UInt64(BackupLimits.exportsMax) { _ = try open(number, exports) }
        #expect(try open(100, exports) == .tooMany)
        exports.closeIdle(now: .zero + .seconds(1))
        #expect(exports.count == BackupLimits.exportsMax)
        exports.closeIdle(now: .zero + BackupLimits.exportIdleTime)
        #expect(exports.count == 0)
    }

    @Test("a restored inbox range continues at a later time and as after a recovery")
    func restoredState() {
        let id = RangeID(store: .inbox, number: 1)
        let state = AppliedState(
            restoring: RangeDescriptor(id: id, bounds: .all, leader: nil, voters: []),
            time: WallTime(milliseconds: 5), term: 70_000)
        let position = ApplyPosition(
            index: 0, time: state.time, term: state.logTerm, isLeader: true)
        #expect(position.recoveries == 2 && state.time.milliseconds == 6)
    }
}
