import Base
import RangeAPI
import MQTT

/// The state machine of one retain range. It stores the last retained message of each topic and
/// finds messages by topic filter.
///
/// The machine is owned by the replica's home worker. Its replicated state is the topics with their
/// versions, expiry times and sizes, which are held in memory (`TopicIndex`), and the records,
/// which stay in the storage engine and are read page by page. Its only volatile state is the pages
/// whose records are being read.
///
/// A new version is the last version plus one, or the range time multiplied by 65,536 if that is
/// greater. Versions therefore keep increasing when a topic moves to another range.
///
/// Quotas are carried in the command, as the tenant's share of one range. Results are never
/// silently truncated: an incomplete response is marked as such and includes a cursor.
package final class RetainMachine: RangeMachine {
    var index: TopicIndex
    private let cacheBytes: Int
    private var marks = OutboxMarks()
    private var cleared = ClearedTopics()
    /// The version of the last change in the range.
    package private(set) var lastVersion: UInt64 = 0
    /// Range time of the last command.
    package private(set) var time: WallTime = .zero
    /// The start key of the next range, or nil for the last range.
    package private(set) var rangeEnd: [UInt8]?
    private var openPages: [UInt64: OpenPage] = [:]
    private var lastToken: UInt64 = 0
    package internal(set) var metrics = RetainMetrics()
    /// The key being looked up by `walk`.
    var keyWriter = ByteWriter(capacity: 128)

    /// The unfinished split, and the machine of its upper half.
    private var split: (move: TopicMove, upper: RetainMachine)?
    /// Whether topics are moving into or out of the index. It must not be searched meanwhile.
    private(set) var isBeingSplit = false

    /// The ledger that counts each tenant's resource usage.
    private let usage: UsageLedger

    package init(usage: UsageLedger = UsageLedger(), cacheBytes: Int = .max) {
        self.usage = usage
        self.cacheBytes = cacheBytes
        index = TopicIndex(cacheBytes: cacheBytes)
    }

    /// The number of topics of all tenants in the range, excluding the broker's own `$SYS` topics.
    package var topicCount: Int { index.tenants.reduce(0) { $0 + ($1?.chargedTopics ?? 0) } }
    package var byteCount: Int { index.byteCount + index.records.byteCount }
    /// The number of topics that have an expiry time.
    package var expiringCount: Int { index.heap.count }
    /// The bytes used by topics, excluding capacity reserved for new ones.
    package var liveBytes: Int { index.arena.liveBytes }

    package var isFull: Bool { index.byteCount >= RetainLimits.rangeBytesMax }

    // MARK: Commands

    package func apply(
        _ command: RawSpan, at position: ApplyPosition, output: MachineOutput
    ) {
        time = max(time, position.time)
        var reader = ByteReader(command)
        output.result.append(RetainCommandEncoder.formatVersion)
        guard let count = itemCount(command, &reader) else {
            output.result.append(bigEndian: UInt32(0))
            return
        }
        output.result.append(bigEndian: UInt32(count))
        for _ in 0..<count {
            let result = applyItem(command, &reader, position, output)
            result.encode(into: &output.result)
            if !result.code.isDone { metrics.refusals += 1 }
        }
    }

    private func itemCount(_ command: RawSpan, _ reader: inout ByteReader) -> Int? {
        do throws(ByteShortage) {
            guard try reader.readUInt8(command) == RetainCommandEncoder.formatVersion else {
                return nil
            }
            let count = Int(try reader.readUInt32(command))
            return count <= RetainLimits.itemsPerCommand ? count : nil
        } catch {
            return nil
        }
    }

    /// Where the message of an item comes from.
    private struct Origin {
        var source: OutboxSource?
        var will: WillCondition?
        var writer = RetainWriter.unknown
        var isCopy = false
        let position: ApplyPosition
    }

    private func applyItem(
        _ command: RawSpan, _ reader: inout ByteReader, _ position: ApplyPosition,
        _ output: MachineOutput
    ) -> RetainResult {
        do throws(ByteShortage) {
            let first = try reader.readUInt8(command)
            let newFlags = position.version.ordersRetainedWills ? RetainAction.hasCondition : 0
            let writerFlag = position.version.ordersRetainedFanOut ? RetainAction.hasWriter : 0
            let copyFlag = position.version.marksCopiedRetained ? RetainAction.isCopy : 0
            let flags = RetainAction.hasSource | newFlags | writerFlag | copyFlag
            guard let action = RetainAction(rawValue: first & ~flags) else { throw ByteShortage() }
            var origin = Origin(isCopy: first & copyFlag != 0, position: position)
            if first & RetainAction.hasSource != 0 {
                origin.source = try OutboxSource(command, &reader)
            }
            if first & newFlags != 0 { origin.will = try WillCondition(command, &reader) }
            if first & writerFlag != 0 { origin.writer = try RetainWriter(command, &reader) }
            let tenant = command.array(try reader.takeLengthPrefixed16(command))
            switch action {
            case .set: return try set(tenant, command, &reader, origin, output)
            case .clear:
                let topic = command.extracting(try reader.takeLengthPrefixed16(command).range)
                if let late = lateResult(origin, nil, find(tenant, topic)) { return late }
                return clear(tenant, topic, by: origin.writer, output)
            case .clearIfOld:
                let topic = command.extracting(try reader.takeLengthPrefixed16(command).range)
                if isYounger(tenant, topic, than: try reader.readUInt32(command)) {
                    return RetainResult(code: .kept, version: 0)
                }
                return clear(tenant, topic, by: .unknown, output)
            case .expireTenant: return expire(tenant, output)
            case .purge: return purge(tenant, through: try reader.readUInt64(command), output)
            }
        } catch {
            // The items after a malformed one cannot be located either.
            reader.offset = reader.end
            return RetainResult(code: .malformed, version: 0)
        }
    }

    private func find(_ tenant: [UInt8], _ topic: RawSpan) -> UInt32? {
        topic.withUnsafeBytes { bytes in index.tenant(tenant).flatMap { index.find($0, bytes) } }
    }

    /// The result for a late message that must not replace the topic's entry `known`, or nil if
    /// it may. `stamp` is nil if the message clears the topic.
    private func lateResult(
        _ origin: Origin, _ stamp: MessageStamp?, _ known: UInt32?
    ) -> RetainResult? {
        guard let source = origin.source else {
            guard let status = origin.will, let known,
                status.isOutdated(by: index.stamp(known), mayBeRepeat: false),
                Self.moment(of: index.version(known))
                    .advanced(bySeconds: RetainLimits.statusWindowSeconds) > origin.position.time
            else { return nil }
            return RetainResult(code: .overtaken, version: 1)
        }
        let stored = known.map { index.stamp($0) }
        if let will = origin.will, let stored,
            will.isOutdated(by: stored, mayBeRepeat: marks.hasOverflowed)
        {
            return RetainResult(code: .kept, version: 0)
        }
        let isRepeat = origin.position.version.recognizesRetainRepeats && marks.isLatest(source)
        if marks.isSuperseded(source, at: time) {
            return RetainResult(code: .overtaken, version: 1)
        }
        // The second copy of a will would restart its expiry interval.
        guard isRepeat, stored != stamp || origin.will != nil else { return nil }
        // The first copy may not have been delivered, so this one must not look older than it.
        let version = known.map { index.version($0) - (stored == stamp ? 0 : 1) }
        return RetainResult(code: .overtaken, version: version ?? lastVersion)
    }

    /// See `RetainResult.willBucket`.
    private func recentWill(
        _ entry: UInt32, before next: MessageStamp, _ position: ApplyPosition
    ) -> UInt16? {
        guard let bucket = index.stamp(entry).willBucket(before: next) else { return nil }
        let end = Self.moment(of: index.version(entry))
            .advanced(bySeconds: RetainLimits.willDeliverySeconds)
        return position.version.ordersRetainedWills && position.time < end ? bucket : nil
    }

    /// See `RetainResult.previousWriter`. `known` is the topic's entry.
    private func recentWriter(_ tenant: [UInt8], _ topic: RawSpan, _ known: UInt32?) -> RetainWriter
    {
        guard let known else { return cleared.writer(tenant, topic, at: time) }
        let end = Self.moment(of: index.version(known))
            .advanced(bySeconds: RetainLimits.fanOutSeconds)
        return time < end ? index.writer(known) : .unknown
    }

    private func set(
        _ tenant: [UInt8], _ command: RawSpan, _ reader: inout ByteReader,
        _ origin: Origin, _ output: MachineOutput
    ) throws(ByteShortage) -> RetainResult {
        let topicRange = try reader.takeLengthPrefixed16(command)
        let seconds = try reader.readUInt32(command)
        let topicsMax = try reader.readUInt32(command)
        let bytesMax = try reader.readUInt64(command)
        let record = try reader.takeLengthPrefixed32(command)
        guard !topicRange.isEmpty else { return RetainResult(code: .malformed, version: 0) }
        let stamp = MessageStamp(record: command.extracting(record.range))
        let writer = RetainWriter.fits(recordBytes: Int(record.count)) ? origin.writer : .unknown
        let isFull = origin.position.isLeaderFull ?? isFull
        return command.extracting(topicRange.range).withUnsafeBytes { topic in
            let known = index.tenant(tenant).flatMap { index.find($0, topic) }
            if let late = lateResult(origin, stamp, known) { return late }
            if origin.isCopy, let known, !index.stamp(known).hasPublisher(of: stamp) {
                return RetainResult(code: .kept, version: 0)
            }
            if isFull { return RetainResult(code: .rangeFull, version: 0) }
            let held = index.tenant(tenant).flatMap { index.tenants[$0] }
            if let refusal = refusal(known, held, record.count, topicsMax, bytesMax) {
                return RetainResult(code: refusal, version: 0)
            }
            let expiry =
                seconds == RetainCommandEncoder.never
                ? WallTime.distantFuture : time.advanced(bySeconds: UInt64(seconds))
            let version = nextVersion()
            count(
                tenant, topic, topics: known == nil ? 1 : 0,
                bytes: Int(record.count) - (known.map { Int(index.recordBytes($0)) } ?? 0))
            let willBucket = known.flatMap { recentWill($0, before: stamp, origin.position) }
            var result = RetainResult(
                code: known == nil ? .stored : .replaced, version: version, willBucket: willBucket)
            if writer != .unknown {
                result.previousWriter = recentWriter(tenant, RawSpan(_unsafeBytes: topic), known)
            }
            let entry = index.set(
                tenant, topic, version: version, expiry: expiry, recordBytes: record.count,
                stamp: stamp, writer: writer)
            command.extracting(record.range).withUnsafeBytes { index.cacheWritten($0, of: entry) }
            let bytes = command.extracting(record.range).borrowedBytes
            let copied = output.entry == nil ? bytes : Self.head(of: bytes)
            var value = ByteWriter(capacity: RetainKeys.valueHead + copied.count)
            value.append(RetainKeys.valueVersion)
            value.append(bigEndian: version)
            value.append(bigEndian: expiry.milliseconds)
            value.append(copied)
            writer.store(in: &value, recordAt: RetainKeys.valueHead)
            let key = tenant.withUnsafeBytes { RetainKeys.key(tenant: $0, topic: topic) }
            output.writes.put(
                key: key.span.bytes, head: RawSpan(_unsafeBytes: value.bytes),
                tail: UnsafeRawBufferPointer(rebasing: bytes[copied.count...]))
            return result
        }
    }

    /// The part of a large record that has its header, and that is copied.
    private static func head(of record: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: record.prefix(RetainLimits.recordHeadBytes))
    }

    private func refusal(
        _ known: UInt32?, _ held: TopicIndex.Tenant?, _ recordBytes: UInt32,
        _ topicsMax: UInt32, _ bytesMax: UInt64
    ) -> RetainCode? {
        if known == nil, (held?.topics ?? 0) >= Int(topicsMax) { return .topicsFull }
        let before = UInt64(known.map { index.recordBytes($0) } ?? 0)
        let after = (held?.bytes ?? 0) - before + UInt64(recordBytes)
        // A record that is no larger than the one it replaces is always accepted.
        if after > bytesMax, UInt64(recordBytes) > before { return .bytesFull }
        return nil
    }

    private func clear(
        _ tenant: [UInt8], _ topic: RawSpan, by writer: RetainWriter, _ output: MachineOutput
    ) -> RetainResult {
        let known = find(tenant, topic)
        var result = RetainResult(code: known == nil ? .absent : .cleared, version: nextVersion())
        if writer != .unknown { result.previousWriter = recentWriter(tenant, topic, known) }
        cleared.add(tenant, topic, by: writer, at: time)
        guard let known else { return result }
        remove(known, output)
        return result
    }

    private func isYounger(_ tenant: [UInt8], _ topic: RawSpan, than seconds: UInt32) -> Bool {
        guard let known = find(tenant, topic), seconds > 0 else { return false }
        return Self.moment(of: index.version(known)).advanced(bySeconds: UInt64(seconds)) > time
    }

    private func expire(_ tenant: [UInt8], _ output: MachineOutput) -> RetainResult {
        var left = RetainLimits.expireTenantSlice
        while left > 0, let number = index.tenant(tenant),
            let first = index.entry(number, TopicIndex.Position(block: 0, offset: 0))
        {
            remove(first, output)
            left -= 1
        }
        let rest = index.tenant(tenant).flatMap { index.tenants[$0]?.topics } ?? 0
        return RetainResult(code: .tenantExpired, version: UInt64(rest))
    }

    /// Stops at the first message that is newer than `version`, which bounds the scan.
    private func purge(_ tenant: [UInt8], through version: UInt64, _ output: MachineOutput)
        -> RetainResult
    {
        guard let number = index.tenant(tenant) else {
            return RetainResult(code: .tenantExpired, version: 0)
        }
        var entries: [UInt32] = []
        var position = TopicIndex.Position(block: 0, offset: 0)
        while entries.count < RetainLimits.expireTenantSlice,
            let entry = index.entry(number, position)
        {
            position = index.next(number, position)
            if ReservedTopics.isBrokerStatistic(index.topic(entry)) { continue }
            guard index.version(entry) <= version else { break }
            entries.append(entry)
        }
        for entry in entries { remove(entry, output) }
        let rest = index.tenants[number]?.chargedTopics ?? 0
        return RetainResult(code: .tenantExpired, version: UInt64(rest))
    }

    private func remove(_ entry: UInt32, _ output: MachineOutput) {
        output.writes.delete(key: key(entry))
        count(
            index.tenantName(entry), index.topic(entry), topics: -1,
            bytes: -Int(index.recordBytes(entry)))
        index.remove(entry)
    }

    private func count(
        _ tenant: [UInt8], _ topic: UnsafeRawBufferPointer, topics: Int, bytes: Int
    ) {
        guard !ReservedTopics.isBrokerStatistic(topic) else { return }
        count(
            tenant, topics: topics, bytes: bytes, memory: topics * TopicIndex.memoryBytes(of: topic)
        )
    }

    private func count(_ tenant: [UInt8], topics: Int, bytes: Int, memory: Int) {
        let line = usage.line(of: tenant)
        line.amounts.retainedTopics += topics
        line.amounts.retainedBytes += bytes
        line.amounts.memoryBytes += memory
    }

    package var holdings: [UsageLedger.Holding] {
        var holdings: [UsageLedger.Holding] = []
        for case let tenant? in index.tenants {
            var holding = UsageLedger.Holding(tenant: tenant.name)
            holding.amounts.retainedTopics = tenant.chargedTopics
            holding.amounts.retainedBytes = tenant.chargedBytes
            holdings.append(holding)
        }
        return holdings
    }

    /// Bounds the pause for which a new index is built.
    private static var rebuiltTopicsMax: Int { 100_000 }

    package func releaseIdleMemory() {
        guard !isBeingSplit else { return }
        index.arena.releaseEmptyChunks()
        // A few topics can keep every chunk in use. Open pages have handles of the old index.
        guard index.arena.touchedBytes > 2 * liveBytes + BlockArena.blockBytesMax,
            index.count <= Self.rebuiltTopicsMax, openPages.isEmpty
        else { return }
        var rebuilt = TopicIndex(cacheBytes: cacheBytes)
        var move = TopicMove(from: [], of: index)
        while !move.advance(steps: .max, from: &index, to: &rebuilt) {}
        index = rebuilt
    }

    package func releaseUsage() {
        for case let tenant? in index.tenants {
            count(
                tenant.name, topics: -tenant.chargedTopics, bytes: -tenant.chargedBytes,
                memory: -tenant.memoryBytes)
        }
    }

    func key(_ entry: UInt32) -> [UInt8] {
        index.tenantName(entry).withUnsafeBytes {
            RetainKeys.key(tenant: $0, topic: index.topic(entry))
        }
    }

    /// Returns the approximate range time at which a version was created.
    package static func moment(of version: UInt64) -> WallTime {
        WallTime(milliseconds: version >> 16)
    }

    private func nextVersion() -> UInt64 {
        lastVersion = max(lastVersion + 1, time.milliseconds << 16)
        return lastVersion
    }

    // MARK: Expiry

    package var nextDue: WallTime {
        index.firstToExpire.map { index.expiry($0) } ?? .distantFuture
    }

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {
        time = max(time, position.time)
        for _ in 0..<RetainLimits.expirySlice {
            guard let entry = index.firstToExpire, index.expiry(entry) <= time else { return }
            remove(entry, output)
            metrics.expired += 1
        }
    }

    // MARK: Queries

    /// A page whose records are being read.
    private struct OpenPage {
        var ticket: QueryTicket
        /// Nil if this is the last page.
        var cursor: [UInt8]?
        /// The range's last version and end key when the page was selected.
        var lastVersion: UInt64
        var rangeEnd: [UInt8]?
        /// The handles of the page's topics. They are valid only if no topic has been removed
        /// since, which `removals` detects.
        var entries: [UInt32]
        var removals: Int
    }

    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        do throws(ByteShortage) {
            var reader = ByteReader(query)
            let version = try reader.readUInt8(query)
            let op = try reader.readUInt8(query)
            guard version == RetainQuery.formatVersion else { throw ByteShortage() }
            metrics.queries += 1
            let tenant = query.array(try reader.takeLengthPrefixed16(query))
            if op == RetainProbe.op {
                return try respondToProbe(query, &reader, tenant, ticket, output)
            }
            guard op == RetainQuery.match || op == RetainQuery.list else {
                throw ByteShortage()
            }
            var page = try RetainPage(query, &reader, isList: op == RetainQuery.list)
            if page.takesAttachment { page.attachedBytesMin = output.sendBuffer.attachedBytesMin }
            respondToPage(page, tenant, ticket, output)
        } catch {
            metrics.unreadableMessages += 1
            output.respond(ticket) { $0.append(UInt8(0)) }
        }
    }

    private func respondToProbe(
        _ query: RawSpan, _ reader: inout ByteReader, _ tenant: [UInt8], _ ticket: QueryTicket,
        _ output: MachineOutput
    ) throws(ByteShortage) {
        let number = index.tenant(tenant)
        var answers: [UInt8] = []
        while !reader.isAtEnd {
            let topic = query.extracting(try reader.takeLengthPrefixed16(query).range).borrowedBytes
            answers.append(number.flatMap { index.find($0, topic) } == nil ? 0 : 1)
        }
        output.searchVisitsLeft -= answers.count
        output.respond(ticket) { writer in
            writer.append(RetainQuery.formatVersion)
            writer.append(RetainProbe.op)
            (rangeEnd ?? []).withRawSpan { writer.append(lengthPrefixed32: $0) }
            writer.append(answers)
        }
    }

    private func respondToPage(
        _ page: RetainPage, _ tenant: [UInt8], _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        if !page.isList, openPages.count >= RetainLimits.openReadsMax {
            return respondBusy(ticket, output)
        }
        let visitsMax = min(
            max(output.searchVisitsLeft, RetainLimits.pageVisitsMin), RetainLimits.pageVisits)
        let found = find(page, tenant, visitsMax: visitsMax)
        output.searchVisitsLeft -= found.visits
        if page.isList || found.entries.isEmpty {
            let op = page.isList ? RetainQuery.list : RetainQuery.match
            output.respond(ticket) { writer in
                writePageHead(
                    op, found.cursor, isBusy: false, count: found.entries.count, &writer)
                for entry in found.entries {
                    writer.append(bigEndian: index.version(entry))
                    writer.append(bigEndian: index.expiry(entry).milliseconds)
                    writer.append(bigEndian: index.recordBytes(entry))
                    writer.append(lengthPrefixed16: RawSpan(_unsafeBytes: index.topic(entry)))
                }
                writeEnd(found.cursor, lastVersion, rangeEnd, &writer)
            }
            return
        }
        switch output.requestRoom(forResponse: found.bytes) {
        case .available: respond(with: found, ticket, output)
        case .later: break
        case .exhausted: respondBusy(ticket, output)
        }
    }

    private func respondBusy(_ ticket: QueryTicket, _ output: MachineOutput) {
        output.respond(ticket) { writer in
            writePageHead(RetainQuery.match, nil, isBusy: true, count: 0, &writer)
            writeEnd(nil, lastVersion, rangeEnd, &writer)
        }
    }

    private func respond(with found: RetainFound, _ ticket: QueryTicket, _ output: MachineOutput) {
        if found.entries.allSatisfy({ index.record($0) != nil }) {
            return respondFromMemory(found, ticket, output)
        }
        lastToken += 1
        openPages[lastToken] = OpenPage(
            ticket: ticket, cursor: found.cursor, lastVersion: lastVersion, rangeEnd: rangeEnd,
            entries: found.entries, removals: index.removals)
        guard found.isLarge else {
            return output.read(lastToken, keys: found.entries.map { key($0) })
        }
        output.readRecord(
            lastToken, key: key(found.entries[0]), size: RetainKeys.valueHead + found.bytes)
    }

    /// Responds with the head of the record, and attaches all of it.
    package func completeRecordRead(_ token: UInt64, record: LargeRecord?, output: MachineOutput) {
        guard let record, record.count > RetainKeys.valueHead, let page = openPages[token] else {
            return completeRead(token, values: [nil], output: output)
        }
        openPages[token]?.entries = []
        output.attachment = (page.ticket, record.part(RetainKeys.valueHead..<record.count))
        let head = record.withBytes {
            Array($0.prefix(RetainKeys.valueHead + RetainLimits.recordHeadBytes))
        }
        completeRead(token, values: [head], output: output)
    }

    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {
        guard let page = openPages.removeValue(forKey: token) else { return }
        if page.removals == index.removals { keep(values, of: page.entries) }
        // A topic that was cleared in the meantime is omitted. A topic that was updated is returned
        // with its new message.
        let present = values.compactMap { $0 }.filter { $0.count >= RetainKeys.valueHead }
        output.respond(page.ticket) { writer in
            writePageHead(
                RetainQuery.match, page.cursor, isBusy: false, count: present.count, &writer)
            for value in present {
                // Version and expiry have the same encoding in the response as in the stored value.
                writer.append(value.span.bytes.extracting(1..<RetainKeys.valueHead))
                writer.append(
                    lengthPrefixed32: value.span.bytes.extracting(
                        RetainKeys.valueHead..<value.count))
            }
            writeEnd(page.cursor, page.lastVersion, page.rangeEnd, &writer)
        }
    }

    private func respondFromMemory(
        _ found: RetainFound, _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        output.respond(ticket) { writer in
            writePageHead(
                RetainQuery.match, found.cursor, isBusy: false, count: found.entries.count,
                &writer)
            for entry in found.entries {
                writer.append(bigEndian: index.version(entry))
                writer.append(bigEndian: index.expiry(entry).milliseconds)
                let record = index.record(entry) ?? UnsafeRawBufferPointer(start: nil, count: 0)
                writer.append(lengthPrefixed32: RawSpan(_unsafeBytes: record))
            }
            writeEnd(found.cursor, lastVersion, rangeEnd, &writer)
        }
    }

    /// Caches the records that were read, except for topics that have been updated since.
    private func keep(_ values: [[UInt8]?], of entries: [UInt32]) {
        for (entry, value) in zip(entries, values) {
            guard let value, value.count >= RetainKeys.valueHead else { continue }
            value.withUnsafeBytes {
                let version = $0.loadUnaligned(fromByteOffset: 1, as: UInt64.self)
                guard UInt64(bigEndian: version) == index.version(entry) else { return }
                index.cacheRecord(
                    UnsafeRawBufferPointer(rebasing: $0[RetainKeys.valueHead...]), of: entry)
            }
        }
    }

    private func writePageHead(
        _ op: UInt8, _ cursor: [UInt8]?, isBusy: Bool, count: Int, _ writer: inout ByteWriter
    ) {
        writer.append(RetainQuery.formatVersion)
        writer.append(op)
        writer.append(
            (cursor == nil ? 0 : RetainQuery.more) | (isBusy ? RetainQuery.busy : 0))
        writer.append(bigEndian: UInt32(count))
    }

    private func writeEnd(
        _ cursor: [UInt8]?, _ lastVersion: UInt64, _ rangeEnd: [UInt8]?, _ writer: inout ByteWriter
    ) {
        // Truncate a cursor that is longer than the longest topic. The topics in between are
        // scanned again.
        writer.append(lengthPrefixed16: Array((cursor ?? []).prefix(0xFFFF)))
        writer.append(bigEndian: lastVersion)
        let end = rangeEnd ?? []
        writer.append(lengthPrefixed32: end.span.bytes)
    }

    // MARK: Remaining `RangeMachine` requirements

    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from position: WorkerAddress, output: MachineOutput
    ) {
        // A retain range receives no messages.
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {
        openPages.removeAll()
    }

    package func rangeChanged(_ descriptor: RangeDescriptor) { rangeEnd = descriptor.bounds.end }

    /// The state that no row holds: the last version, whose topic may have been cleared, the
    /// outbox marks and the cleared topics. Empty parts at the end are left out.
    package var summary: [UInt8] {
        var writer = ByteWriter(capacity: 8)
        writer.append(bigEndian: lastVersion)
        if !marks.isEmpty || !cleared.isEmpty { marks.encode(into: &writer) }
        if !cleared.isEmpty { cleared.encode(into: &writer) }
        return writer.array
    }

    /// Leaves out expired messages. They are deleted in slices, and those that expire together may
    /// be in a different order on each replica.
    package func comparedState(at time: WallTime) -> ComparedState {
        ComparedState(summary: summary) { _, value in
            var reader = ByteReader(value)
            guard (try? reader.take(RetainKeys.valueHead - 8)) != nil,
                let expiry = try? reader.readUInt64(value), expiry <= time.milliseconds
            else { return value.byteCount }
            return nil
        }
    }

    package func load(summary: RawSpan) {
        var reader = ByteReader(summary)
        lastVersion = max(lastVersion, (try? reader.readUInt64(summary)) ?? 0)
        marks = (try? OutboxMarks(summary, reader: &reader)) ?? OutboxMarks()
        cleared = (try? ClearedTopics(summary, reader: &reader)) ?? ClearedTopics()
    }

    package func load(key: RawSpan, value: RawSpan) {
        guard let (tenant, topic) = RetainKeys.decode(key),
            value.byteCount >= RetainKeys.valueHead,
            value.unsafeLoad(fromByteOffset: 0, as: UInt8.self) == RetainKeys.valueVersion
        else {
            metrics.unreadablePairs += 1
            return
        }
        let version = UInt64(
            bigEndian: value.unsafeLoadUnaligned(fromByteOffset: 1, as: UInt64.self))
        let expiry = UInt64(
            bigEndian: value.unsafeLoadUnaligned(fromByteOffset: 9, as: UInt64.self))
        lastVersion = max(lastVersion, version)
        let record = value.extracting(RetainKeys.valueHead..<value.byteCount)
        let stamp = MessageStamp(record: record)
        let writer = RetainWriter(storedIn: record)
        topic.withUnsafeBytes {
            count(tenant, $0, topics: 1, bytes: value.byteCount - RetainKeys.valueHead)
            _ = index.set(
                tenant, $0, version: version, expiry: WallTime(milliseconds: expiry),
                recordBytes: UInt32(value.byteCount - RetainKeys.valueHead),
                stamp: stamp, writer: writer)
        }
    }

    /// Every topic has exactly one key, so any key is a valid split point.
    package func splitKey(near key: [UInt8]) -> [UInt8]? { key }

    package var size: RangeSize {
        RangeSize(bytes: UInt64(liveBytes) + index.recordBytesTotal, keys: UInt64(index.count))
    }

    package var middleKey: [UInt8]? {
        let step = max(1, index.count / RetainLimits.middleSamples)
        var samples = index.sample(every: step).map(key)
        guard samples.count > 1 else { return nil }
        samples.sort { KeyOrder.compare($0, $1) < 0 }
        return samples[samples.count / 2]
    }

    package var isWhole: Bool { split == nil }

    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let upper = beginSplit(at: key, output: output)
        _ = continueSplit(steps: .max, output: output)
        return upper
    }

    package func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let other = RetainMachine(usage: usage, cacheBytes: cacheBytes)
        other.time = time
        other.lastVersion = lastVersion
        other.marks = marks
        other.cleared = cleared
        split = (TopicMove(from: key, of: index), other)
        (isBeingSplit, other.isBeingSplit) = (true, true)
        return other
    }

    package func continueSplit(steps: Int, output: MachineOutput) -> Bool {
        guard case (var move, let upper)? = split.take() else { return true }
        guard move.advance(steps: steps, from: &index, to: &upper.index) else {
            split = (move, upper)
            return false
        }
        (isBeingSplit, upper.isBeingSplit) = (false, false)
        return true
    }
}

/// The counters of a retain state machine, exported on the metrics page.
package struct RetainMetrics: Equatable, Sendable {
    package var refusals: UInt64 = 0
    package var expired: UInt64 = 0
    package var queries: UInt64 = 0
    /// The number of pages that were read directly, without a query.
    package var walks: UInt64 = 0
    /// The number of topics that those pages visited.
    package var walkVisits: UInt64 = 0
    package var unreadablePairs: UInt64 = 0
    package var unreadableMessages: UInt64 = 0
}
