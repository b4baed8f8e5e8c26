import Base
import KV
import Retain
import TestKit
import Testing

/// A retain machine with a store of its keys.
final class RetainBench {
    var machine = RetainMachine()
    var output = MachineOutput(sendBuffer: SendBuffer())
    var pairs: [[UInt8]: [UInt8]] = [:]
    let engine = MemoryEngine()
    var time: WallTime = WallTime(milliseconds: 1_000_000)
    var index: UInt64 = 0
    /// The number of records read from the store for queries.
    var recordsRead = 0

    var position: ApplyPosition {
        ApplyPosition(index: index, time: time, term: 1, isLeader: true)
    }

    @discardableResult
    func apply(_ build: (inout RetainCommandEncoder) -> Void) -> [RetainResult] {
        var command = RetainCommandEncoder()
        build(&command)
        index += 1
        command.writer.withSpan { machine.apply($0, at: position, output: output) }
        let results = output.result.withSpan { RetainResultDecoder.results($0) } ?? []
        settle()
        return results
    }

    func applyDue() {
        index += 1
        machine.applyDue(at: position, output: output)
        settle()
    }

    func settle() {
        output.writes.forEach(
            put: { key, value, isNew in
                #expect(!isNew || self.pairs[key.array] == nil, "an insert replaces a pair")
                self.pairs[key.array] = value.array
            }, delete: { self.pairs[$0.array] = nil })
        engine.apply(output.writes)
        output.removeAll()
    }

    /// Walks all matching records in place, page by page. Returns nil if a record appeared twice or
    /// was not found.
    func walk(_ tenant: [UInt8], _ filter: [UInt8], messagesMax: Int) -> [[UInt8]: UInt64]? {
        var records: [[UInt8]: UInt64] = [:]
        var walk = RetainWalk(
            tenant: tenant, filter: filter, cursor: [], messagesMax: messagesMax)
        var isTwice = false
        while true {
            let end = machine.walk(walk, engine: engine) { version, record in
                let old = records.updateValue(version, forKey: [UInt8](record))
                isTwice = isTwice || old != nil
                return records.count % 4 != 0
            }
            switch end {
            case .done: return isTwice ? nil : records
            case .more(let cursor): walk.cursor = cursor
            case .unread: return nil
            }
        }
    }

    /// Runs one query and returns its response. Any reads that it needs are served from `pairs`.
    func ask(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var query = ByteWriter()
        write(&query)
        query.withSpan { machine.query($0, ticket: QueryTicket(1), output: output) }
        for read in output.reads {
            let values = read.keys.map { pairs[$0] }
            recordsRead += values.count
            machine.completeRead(read.token, values: values, output: output)
        }
        let response = [UInt8](output.responseBytes.bytes)
        output.removeAll()
        return response
    }

    /// Collects the records of all pages of a match.
    func match(
        _ tenant: [UInt8], _ filter: [UInt8], messagesMax: UInt32 = 1_000,
        bytesMax: UInt32 = 1 << 20
    ) -> (records: [[UInt8]: UInt64], pages: Int, isOrdered: Bool) {
        var records: [[UInt8]: UInt64] = [:]
        var cursor: [UInt8] = []
        var pages = 0
        var twice = false
        while true {
            let response = ask {
                RetainQuery.writeMatch(
                    tenant: tenant, filter: filter, cursor: cursor, messagesMax: messagesMax,
                    bytesMax: bytesMax, into: &$0)
            }
            pages += 1
            let page = response.withRawSpan { span -> RetainResponse? in
                guard let page = RetainResponse(span) else { return nil }
                for item in page.items {
                    let old = records.updateValue(item.version, forKey: span.array(item.record))
                    if old != nil { twice = true }
                }
                return page
            }
            guard let page, page.hasMore else { return (records, pages, !twice) }
            cursor = page.cursor
        }
    }

    func reloaded() -> RetainBench {
        let other = RetainBench()
        for (key, value) in pairs.sorted(by: { KeyOrder.compare($0.key, $1.key) < 0 }) {
            key.withRawSpan { key in value.withRawSpan { other.machine.load(key: key, value: $0) } }
        }
        other.pairs = pairs
        other.time = time
        return other
    }
}

@Suite("A range's retained messages")
struct RetainTests {
    static let names = ["a", "b", "c", "", "$s", "a!", "ab", "zz"]

    func topic(_ random: inout SeededRandom) -> [UInt8] {
        let levels = (0...random.below(4)).map { _ in Self.names[random.below(8)] }
        let topic = levels.joined(separator: "/")
        return Array((topic.isEmpty ? "a" : topic).utf8)
    }

    func filter(_ random: inout SeededRandom) -> [UInt8] {
        var levels = (0...random.below(4)).map { _ in
            random.chance(percent: 40) ? "+" : Self.names[random.below(8)]
        }
        if random.chance(percent: 30) { levels.append("#") }
        if random.chance(percent: 5) { levels = ["#"] }
        let filter = levels.joined(separator: "/")
        return Array((filter.isEmpty ? "a" : filter).utf8)
    }

    @Test(
        "a range matches every filter like a plain list, for any page size and any writes",
        arguments: [1, 2, 3, 4] as [UInt64])
    func likeNaive(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let bench = RetainBench()
        var naive: [[UInt8]: [[UInt8]: (record: [UInt8], expiry: WallTime, version: UInt64)]] = [:]
        var last: UInt64 = 0
        for step in 0..<3_000 {
            let tenant = [UInt8(random.below(2))]
            let topic = topic(&random)
            if random.chance(percent: 60) {
                let seconds = random.chance(percent: 30) ? UInt32(random.below(30)) : .max
                let record = Array("\(step)".utf8)
                let result = bench.apply {
                    $0.set(
                        tenant: tenant, topic: topic, record: record.span.bytes,
                        expirySeconds: seconds)
                }
                let known = naive[tenant]?[topic]
                #expect(result.count == 1 && result[0].version > last, "seed \(seed)")
                last = result[0].version
                if let known, known.expiry > bench.time { #expect(result[0].code == .replaced) }
                let expiry =
                    seconds == .max
                    ? WallTime.distantFuture
                    : bench.time.advanced(bySeconds: UInt64(seconds))
                naive[tenant, default: [:]][topic] = (record, expiry, last)
            } else {
                let result = bench.apply { $0.clear(tenant: tenant, topic: topic) }
                last = result[0].version
                naive[tenant]?[topic] = nil
            }
            if random.chance(percent: 20) {
                bench.time.milliseconds += UInt64(random.below(3_000))
                if bench.machine.nextDue <= bench.time { bench.applyDue() }
            }
            guard step % 4 == 0 else { continue }
            let filter = filter(&random)
            let found = bench.match(
                tenant, filter, messagesMax: UInt32(1 + random.below(6)),
                bytesMax: UInt32(random.below(40)))
            var expected: [[UInt8]: UInt64] = [:]
            for (topic, value) in naive[tenant] ?? [:]
            where value.expiry > bench.machine.time && naiveMatches(filter, topic) {
                expected[value.record] = value.version
            }
            #expect(found.records == expected, "seed \(seed) step \(step)")
            #expect(found.isOrdered)
            let walked = bench.walk(tenant, filter, messagesMax: 1 + random.below(6))
            #expect(walked == expected, "seed \(seed) step \(step)")
        }
        let again = bench.reloaded()
        for tenant in [[0], [1]] as [[UInt8]] {
            let hash = Array("#".utf8)
            #expect(again.match(tenant, hash).records == bench.match(tenant, hash).records)
        }
        // The versions of cleared topics are not stored. That is safe because a restart takes
        // longer than a millisecond.
        again.time.milliseconds += 1
        #expect(again.apply { $0.clear(tenant: [0], topic: [65]) }[0].version > last)
        bench.time.milliseconds += 100_000_000
        while bench.machine.nextDue <= bench.time { bench.applyDue() }
        #expect(bench.machine.expiringCount == 0)
        for tenant in [[0], [1]] as [[UInt8]] {
            while bench.apply({ $0.expireTenant(tenant) })[0].version > 0 {}
        }
        #expect(bench.pairs.isEmpty && bench.machine.topicCount == 0)
        #expect(bench.machine.liveBytes == 0, "memory is released")
    }

    @Test("a purge spares newer messages, other tenants and the broker's statistics")
    func purge() {
        let bench = RetainBench()
        func set(_ tenant: UInt8, _ topic: String) -> UInt64 {
            let record: [UInt8] = [7]
            return bench.apply {
                $0.set(tenant: [tenant], topic: Array(topic.utf8), record: record.span.bytes)
            }[0].version
        }
        _ = [set(1, "$SYS/broker/version"), set(1, "$own"), set(2, "a")]
        let newest = set(1, "a")
        #expect(bench.apply { $0.purge([1], through: 0) }[0].version == 2)
        #expect(bench.apply { $0.purge([1], through: newest) }[0].version == 0)
        #expect(bench.pairs.count == 2)
        _ = set(1, "a")
        #expect(bench.apply { $0.purge([1], through: newest) }[0].version == 1)
    }

    @Test("a walk returns its position when it reaches a record that is not in memory")
    func unread() {
        let bench = RetainBench()
        for topic in ["a/1", "a/2"] {
            bench.apply {
                $0.set(
                    tenant: [1], topic: Array(topic.utf8),
                    record: [UInt8](repeating: 7, count: 1).span.bytes)
            }
        }
        let walk = RetainWalk(
            tenant: [1], filter: Array("a/+".utf8), cursor: [], messagesMax: 9)
        let end = bench.reloaded().machine.walk(walk, engine: MemoryEngine(isLayer: true)) { _, _ in
            true
        }
        #expect(end == .unread(Array("a/1".utf8)))
    }

    @Test("a discarded machine withdraws its usage, and its replacement counts it again")
    func usage() {
        let ledger = UsageLedger()
        let bench = RetainBench()
        bench.machine = RetainMachine(usage: ledger)
        let record = Array("on".utf8)
        for name in ["a", "b", "c"] {
            bench.apply {
                $0.set(tenant: [1], topic: Array(name.utf8), record: record.span.bytes)
            }
        }
        let held = ledger.amounts(of: [1])
        #expect(held.retainedTopics == 3 && held.retainedBytes == 6)
        bench.machine.releaseUsage()
        #expect(ledger.amounts(of: [1]) == ledger.amounts(of: []))
        let next = RetainMachine(usage: ledger)
        for (key, value) in bench.pairs {
            key.withRawSpan { key in value.withRawSpan { next.load(key: key, value: $0) } }
        }
        #expect(ledger.amounts(of: [1]) == held)
    }

    @Test("a record is read from the store at most once, and not at all if recently written")
    func readOnce() {
        var bench = RetainBench()
        let names = (0..<9).map { Array("r/\($0)".utf8) }
        func set(_ name: [UInt8], _ text: String) {
            bench.apply { encoder in
                Array(text.utf8).withRawSpan {
                    encoder.set(tenant: [1], topic: name, record: $0)
                }
            }
        }
        for name in names { set(name, "first of \(name)") }
        let all = bench.match([1], Array("r/+".utf8)).records
        #expect(all.count == 9 && bench.recordsRead == 0)
        bench = bench.reloaded()
        #expect(bench.match([1], Array("r/+".utf8)).records == all)
        #expect(bench.recordsRead == 9)
        #expect(bench.match([1], Array("r/+".utf8)).records == all)
        #expect(bench.recordsRead == 9)

        set(names[3], "second of \(names[3])")
        bench.apply { $0.clear(tenant: [1], topic: names[4]) }
        let later = bench.match([1], Array("r/+".utf8)).records
        #expect(later.count == 8 && later[Array("second of \(names[3])".utf8)] != nil)
        #expect(bench.recordsRead == 9)
    }

    @Test("matches are complete even when the records exceed the cache")
    func fullCache() {
        let bench = RetainBench()
        for number in 0..<700 {
            bench.apply { encoder in
                [UInt8](repeating: UInt8(number % 251), count: 50_000 + number).withRawSpan {
                    encoder.set(tenant: [1], topic: Array("r/\(number)".utf8), record: $0)
                }
            }
        }
        for _ in 0..<2 {
            let found = bench.match([1], Array("#".utf8)).records
            #expect(found.count == 700)
            #expect(bench.machine.byteCount < 40 << 20)
        }
    }

    @Test("topic and byte limits reject growth and allow a record to shrink")
    func limits() {
        let bench = RetainBench()
        func set(_ topic: String, _ size: Int) -> RetainCode {
            bench.apply {
                $0.set(
                    tenant: [1], topic: Array(topic.utf8),
                    record: [UInt8](repeating: 7, count: size).span.bytes, topicsMax: 2,
                    bytesMax: 100)
            }[0].code
        }
        #expect(set("a", 60) == .stored)
        #expect(set("b", 50) == .bytesFull)
        #expect(set("b", 40) == .stored)
        #expect(set("c", 0) == .topicsFull)
        #expect(set("a", 61) == .bytesFull)
        #expect(set("a", 60) == .replaced)
        #expect(set("a", 10) == .replaced)
        #expect(set("a", 55) == .replaced, "a replaced record's bytes are not counted")
        let response = bench.ask {
            RetainQuery.writeList(tenant: [1], filter: Array("#".utf8), into: &$0)
        }
        let page = response.withRawSpan { RetainResponse($0) }
        #expect(page?.items.map(\.recordBytes) == [55, 40])
        #expect(set("", 1) == .malformed)
    }

    @Test("versions increase across a restart even if time does not")
    func versionsRise() {
        let bench = RetainBench()
        let tenant = Array("t1".utf8)
        func set(_ bench: RetainBench, _ topic: String) -> UInt64 {
            bench.apply { command in
                Array("record".utf8).withRawSpan {
                    command.set(
                        tenant: tenant, topic: Array(topic.utf8), record: $0,
                        expirySeconds: RetainCommandEncoder.never, topicsMax: .max, bytesMax: .max)
                }
            }.first?.version ?? 0
        }
        let versions = ["a", "b", "a"].map { set(bench, $0) }
        #expect(versions == versions.sorted() && Set(versions).count == 3)
        let after = bench.reloaded()
        #expect(set(after, "c") > versions[2])
    }

    @Test("a listing returns topics and sizes without reading any record")
    func list() {
        let bench = RetainBench()
        for number in 0..<10 {
            let record = [UInt8](repeating: 1, count: number)
            bench.apply {
                $0.set(
                    tenant: [1], topic: Array("a/\(number)".utf8), record: record.span.bytes)
            }
        }
        bench.pairs = [:]
        let response = bench.ask {
            RetainQuery.writeList(
                tenant: [1], filter: Array("a/+".utf8), messagesMax: 4, into: &$0)
        }
        response.withRawSpan { span in
            let page = RetainResponse(span)
            #expect(page?.items.map { span.string($0.topic) } == ["a/0", "a/1", "a/2", "a/3"])
            #expect(page?.items.map(\.recordBytes) == [0, 1, 2, 3])
            #expect(page?.hasMore == true)
        }
    }

    @Test(
        "the two halves of a split range return the same matches as before",
        arguments: [1, 2] as [UInt64])
    func split(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let left = RetainBench()
        for step in 0..<500 {
            let topic = topic(&random)
            left.apply {
                $0.set(
                    tenant: [1], topic: topic, record: Array("\(step)".utf8).span.bytes,
                    expirySeconds: random.chance(percent: 50) ? 50 : .max)
            }
        }
        let filters = (0..<50).map { _ in filter(&random) }
        let before = filters.map { left.match([1], $0).records }
        guard let key = left.machine.middleKey.flatMap({ left.machine.splitKey(near: $0) }),
            let half = left.machine.beginSplit(at: key, output: left.output) as? RetainMachine
        else {
            Issue.record("no split key")
            return
        }
        let size = left.machine.size
        let walk = RetainWalk(tenant: [1], filter: Array("#".utf8), cursor: [], messagesMax: 9)
        var slices = 1
        while !left.machine.continueSplit(steps: 7, output: left.output) {
            slices += 1
            #expect(!left.machine.isWhole)
            for machine in [left.machine, half] {
                #expect(machine.walk(walk, engine: MemoryEngine()) { _, _ in true } == .unread([]))
            }
        }
        #expect(slices == Int(size.keys) / 7 + 1 && left.machine.isWhole)
        #expect(left.machine.size.keys + half.size.keys == size.keys)
        #expect(left.machine.size.bytes + half.size.bytes == size.bytes)
        let right = RetainBench()
        right.machine = half
        for (pair, value) in left.pairs where KeyOrder.compare(pair, key) >= 0 {
            left.pairs[pair] = nil
            right.pairs[pair] = value
        }
        #expect(left.machine.topicCount == left.pairs.count && left.pairs.count > 50)
        #expect(right.machine.topicCount == right.pairs.count && right.pairs.count > 50)
        for (filter, expected) in zip(filters, before) {
            let both = left.match([1], filter).records
                .merging(right.match([1], filter).records) { first, _ in first }
            #expect(both == expected, "seed \(seed)")
        }
        for bench in [left, right] {
            bench.time.milliseconds += 60_000
            bench.applyDue()
            #expect(bench.machine.topicCount == bench.pairs.count)
        }
    }

    @Test("corrupt commands and queries never cause a crash")
    func damaged() {
        let bench = RetainBench()
        var random = SeededRandom(seed: 3)
        for _ in 0..<2_000 {
            var command = RetainCommandEncoder()
            command.set(
                tenant: [1], topic: topic(&random), record: ([1, 2] as [UInt8]).span.bytes,
                expirySeconds: 1)
            command.clear(tenant: [1], topic: topic(&random))
            var query = ByteWriter()
            RetainQuery.writeMatch(tenant: [1], filter: filter(&random), into: &query)
            for var bytes in [[UInt8](command.writer.bytes), [UInt8](query.bytes)] {
                bytes[random.below(bytes.count)] = UInt8(random.below(256))
                if random.chance(percent: 30) { bytes.removeLast(random.below(bytes.count)) }
                bytes.withRawSpan {
                    bench.machine.apply($0, at: bench.position, output: bench.output)
                    bench.settle()
                    bench.machine.query($0, ticket: QueryTicket(1), output: bench.output)
                    bench.settle()
                }
            }
        }
    }

    @Test("keys and values have the documented encoding")
    func golden() {
        let bench = RetainBench()
        bench.time = WallTime(milliseconds: 1)
        bench.apply {
            $0.set(
                tenant: Array("t".utf8), topic: Array("a/b".utf8),
                record: ([9] as [UInt8]).span.bytes,
                expirySeconds: 1)
        }
        let bucket = KeySchema.bucket(tenant: Array("t".utf8), id: Array("a/b".utf8))
        let key = [UInt8(bucket >> 8), UInt8(bucket & 0xFF)] + Array("t\0a/b\0".utf8)
        #expect(bench.pairs[key] == [1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 3, 0xE9, 9])
    }
}
