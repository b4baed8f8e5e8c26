import Base
import KV
import RangeSimulation
import TestKit
import Testing

/// Selects one of the two state store implementations. Both must meet the same contract.
enum StoreChoice: CaseIterable, Sendable {
    case memory, rocks

    func make(_ directory: TemporaryDirectory) throws -> any StateStore {
        switch self {
        case .memory: MemoryStateStore()
        case .rocks: try RocksStateStore(directory.file("state"))
        }
    }
}

extension StateStore {
    /// All keys and values within the bounds, read page by page.
    func all(_ bounds: KeyBounds = .all, _ limits: ScanLimits = .init(bytesMax: 100, rowsMax: 7))
        throws -> [[UInt8]]
    {
        try pages(of: self, bounds, limits)
    }
}

func pages(of view: any StateView, _ bounds: KeyBounds, _ limits: ScanLimits) throws -> [[UInt8]] {
    var found: [[UInt8]] = []
    var bounds = bounds
    while true {
        let rows = try view.scan(bounds, limits)
        rows.forEach { found += [$0.array, $1.array] }
        if let value = rows.omitted {
            // The pieces begin and end inside chunks.
            let pieces = try stride(from: 0, to: value.length, by: 100_001).map {
                try view.read($0..<min($0 + 100_001, value.length), of: value)
            }
            found += [value.key, pieces.reduce([], +)]
        }
        guard let next = rows.next else { return found }
        bounds.start = next
    }
}

@Suite("Stores of applied state")
struct StateStoreTests {
    @Test(
        "large values that are stored in chunks behave like whole ones", arguments: Seed.series(2))
    func dividesLargeValues(seed: Seed) throws {
        var random = seed.random()
        let directory = try TemporaryDirectory()
        let model = MemoryStateStore()
        // Some keys begin with others, and some have zeros.
        let keys: [[UInt8]] = [[1], [1, 0], [1, 0, 0], [1, 0, 255], [1, 1], [2], [255]]
        for round in 0..<12 {
            let store = try RocksStateStore(directory.file("state"))
            if round > 0 { store.divideLargeValues() }
            let (view, old) = (store.snapshot(of: .all), try model.all())
            let sizes = keys.map { _ in [-2, -1, 20, 256 << 10, 400_001][random.below(5)] }
            for target in [store, model] as [any StateStore] {
                try target.ingest { writer in
                    if round % 4 == 3 { writer.deleteRange(KeyBounds(start: [1, 0], end: [2])) }
                    for (key, size) in zip(keys, sizes) where size >= -1 {
                        var value = [UInt8](repeating: UInt8(round), count: max(size, key.count))
                        value.replaceSubrange((value.count - key.count)..., with: key)
                        if size < 0 { writer.delete(key.span.bytes) }
                        if size > 0 { writer.put(key.span.bytes, value.span.bytes) }
                    }
                }
            }
            var loaded: [[UInt8]] = []
            try store.forEachRow(in: .all) { key, value in
                loaded += [key.array, value.array]
                return nil
            }
            let omitting = ScanLimits(bytesMax: 500_000, rowsMax: 3, valueBytesMax: 300_000)
            #expect(try store.all(.all, omitting) == model.all(), "round \(round)")
            #expect(try pages(of: view, .all, omitting) == old, "round \(round)")
            let agreement = try [
                store.all() == model.all(), loaded == model.all(),
                store.get(keys, bytesMax: 300_000) == model.get(keys, bytesMax: 300_000),
                pages(of: view, .all, ScanLimits(bytesMax: 500_000, rowsMax: 3)) == old,
            ]
            #expect(agreement == [true, true, true, true], "round \(round)")
        }
    }

    @Test(
        "a value may be written in pieces, and a scan omits it if it is divided",
        arguments: [true, false], [1_000, 65_536, 300_000])
    func writesPieces(divides: Bool, pieceBytes: Int) throws {
        let directory = try TemporaryDirectory()
        let store = try RocksStateStore(directory.file("state"))
        if divides { store.divideLargeValues() }
        let (key, later): ([UInt8], [UInt8]) = ([1], [2])
        let value = (0..<400_001).map { UInt8($0 % 251) }
        let intake = try store.beginIntake()
        intake.beginValue(of: key.span.bytes, length: value.count)
        for start in stride(from: 0, to: value.count, by: pieceBytes) {
            Array(value[start...].prefix(pieceBytes)).withRawSpan { intake.extend(by: $0) }
        }
        later.withRawSpan { intake.put($0, $0) }
        try intake.finish()
        #expect(try store.all() == [key, value, later, later])
        let rows = try store.scan(.all, ScanLimits(bytesMax: 100, rowsMax: 9, valueBytesMax: 100))
        #expect(rows.omitted == (divides ? OmittedValue(key: key, length: value.count) : nil))
        #expect(rows.bytes.isEmpty == divides)
    }

    @Test("chunks count for their range, and go with their value")
    func deletesChunks() throws {
        let directory = try TemporaryDirectory()
        var options = RocksOptions()
        options.compression = .none
        let store = try RocksStateStore(directory.file("state"), options)
        store.divideLargeValues()
        let (keys, value) = ([[UInt8]]([[1], [2], [3]]), [UInt8](repeating: 7, count: 1 << 20))
        try store.ingest { for key in keys { $0.put(key.span.bytes, value.span.bytes) } }
        #expect(store.approximateSize(of: KeyBounds(start: [2], end: [3])) > value.count / 2)
        try store.ingest { writer in
            keys[0].withRawSpan { writer.delete($0) }
            keys[1].withRawSpan { writer.put($0, $0) }
            writer.deleteRange(KeyBounds(start: [3], end: nil))
        }
        store.compact(.all)
        #expect(store.metrics.fileBytes < 60_000)
    }

    @Test("the cache keeps indexes and filters only while something reads")
    func idleCacheIsEmptied() throws {
        let directory = try TemporaryDirectory()
        let store = try RocksStateStore(directory.file("state"))
        try store.ingest { writer in
            for number in 0..<100_000 {
                let key = [UInt8(number >> 16), UInt8(number >> 8 & 255), UInt8(number & 255)]
                writer.put(key.span.bytes, key.span.bytes)
            }
        }
        for _ in 0..<3 * RocksStateStore.cacheIdleSecondsMax {
            #expect(try store.get([[0, 0, 7]]) == [[0, 0, 7]])
            let cached = store.metrics.blockCacheBytes
            store.ageCache()
            #expect(cached > 20_000 && store.metrics.blockCacheBytes == cached)
        }
        for _ in 0..<RocksStateStore.cacheIdleSecondsMax { store.ageCache() }
        // The filter alone takes ten bits for each row.
        #expect(store.metrics.blockCacheBytes < 20_000)
        #expect(try store.get([[0, 0, 7]]) == [[0, 0, 7]])
    }

    @Test(
        "a store's contents match a sorted dictionary, also after reopening",
        arguments: StoreChoice.allCases, Seed.series(3))
    func againstModel(choice: StoreChoice, seed: Seed) throws {
        let directory = try TemporaryDirectory()
        var store = try choice.make(directory)
        var random = seed.random()
        var model: [[UInt8]: [UInt8]] = [:]
        func randomKey() -> [UInt8] {
            [9, 9] + (0..<random.below(4)).map { _ in UInt8(random.below(10)) }
        }
        for step in 0..<60 {
            let keys = Set((0..<random.below(40)).map { _ in randomKey() })
            let cut =
                random.chance(percent: 20) ? KeyBounds(start: randomKey(), end: randomKey()) : nil
            var changes: [(key: [UInt8], value: [UInt8]?)] = []
            for key in keys.sorted(by: { KeyOrder.compare($0, $1) < 0 }) {
                let isPut = random.chance(percent: 60)
                changes.append(
                    (key, isPut ? Array(repeating: UInt8(step), count: random.below(90)) : nil))
            }
            try store.ingest { writer in
                for (position, change) in changes.enumerated() {
                    if position == changes.count / 2, let cut { writer.deleteRange(cut) }
                    if let value = change.value {
                        writer.put(change.key.span.bytes, value.span.bytes)
                    } else {
                        writer.delete(change.key.span.bytes)
                    }
                }
                if changes.isEmpty, let cut { writer.deleteRange(cut) }
            }
            if let cut { model = model.filter { !cut.contains($0.key) || cut.isEmpty } }
            for change in changes { model[change.key] = change.value }
            let expected = model.sorted { KeyOrder.compare($0.key, $1.key) < 0 }
                .flatMap { [$0.key, $0.value] }
            #expect(try store.all() == expected, "step \(step)")
            let probes = (0..<5).map { _ in randomKey() }
            #expect(try store.get(probes) == probes.map { model[$0] }, "step \(step)")
            if case .rocks = choice, step % 20 == 19 {
                store = MemoryStateStore()
                store = try choice.make(directory)
                #expect(try store.all() == expected, "step \(step), opened again")
            }
        }
    }

    @Test("a snapshot is unaffected by later writes", arguments: StoreChoice.allCases)
    func snapshot(choice: StoreChoice) throws {
        let directory = try TemporaryDirectory()
        let store = try choice.make(directory)
        let zero: [UInt8] = [0]
        try store.ingest { writer in
            for key in 1...9 as ClosedRange<UInt8> { writer.put([key].span.bytes, zero.span.bytes) }
        }
        let bounds = KeyBounds(start: [3], end: [6])
        let snapshot = try store.snapshot(of: bounds)
        try store.deleteRange(KeyBounds(start: [4], end: nil))
        let limits = ScanLimits(bytesMax: 1, rowsMax: 100)
        #expect(try pages(of: snapshot, bounds, limits) == [[3], [0], [4], [0], [5], [0]])
        #expect(try store.all() == [[1], [0], [2], [0], [3], [0]])
        #expect(try snapshot.get([5]) == [0])
        #expect(try store.get([5]) == nil)
    }
}
