import Base
import MQTT

/// The in-memory index of one range's retained topics. Topics are indexed per tenant in
/// `TopicOrder`, and by expiry.
///
/// ```
///   entry:   version u64 | expiry u64 | cache location u64 | stamp u64 | record bytes u32 |
///            heap position u32 | tenant u32 | writer u32 | topic length u16 | topic
///            (stored in an arena and referred to by handle)
///   tenant:  sorted blocks of at most 512 handles each; a wildcard query skips through
///            them with `FilterSeeker`
///   heap:    handles of the topics that expire, ordered by (expiry, version)
/// ```
/// Records stay in the storage engine. Some of those that were written or read are also cached in
/// `records`. The index is owned by one `RetainMachine` and bounded by
/// `RetainLimits.rangeBytesMax`.
struct TopicIndex: ~Copyable {
    static var blockMax: Int { 512 }

    /// One tenant's topics.
    struct Tenant {
        var name: [UInt8]
        var blocks: [[UInt32]] = []
        var topics = 0
        /// The total size of the tenant's records, in bytes.
        var bytes: UInt64 = 0
        /// The part of `topics` and `bytes` that the broker's own `$SYS` topics take.
        var systemTopics = 0
        var systemBytes = 0
        /// The memory of the other topics.
        var memoryBytes = 0

        /// The usage that counts against the tenant's quotas.
        var chargedTopics: Int { topics - systemTopics }
        var chargedBytes: Int { Int(bytes) - systemBytes }
    }

    /// A position in a tenant's blocks.
    struct Position: Equatable {
        var block: Int
        var offset: Int
    }

    enum Entry {
        static let version = 0
        static let expiry = 8
        static let record = 16
        static let stamp = 24
        static let recordBytes = 32
        static let heapIndex = 36
        static let tenant = 40
        static let writer = 44
        static let count = 48
        static let topic = 50
    }

    var arena = BlockArena()
    private(set) var tenants: [Tenant?] = []
    private var freeTenants: [Int] = []
    private var numbers: [ByteKey: Int] = [:]
    private(set) var heap: [UInt32] = []
    private(set) var count = 0
    /// The total size of the records of all topics, in bytes.
    private(set) var recordBytesTotal: UInt64 = 0
    /// The number of topics removed so far. Handles remain valid as long as this count does not
    /// change.
    private(set) var removals = 0
    private(set) var records: RecordCache

    init(cacheBytes: Int = .max) { records = RecordCache(bytesMax: cacheBytes) }

    /// A topic's entry with its padding, and its handle in a block that is partly empty.
    static func memoryBytes(of topic: UnsafeRawBufferPointer) -> Int {
        Entry.topic + topic.count + 12
    }

    var byteCount: Int { arena.touchedBytes + count * 5 + heap.capacity * 4 }

    // MARK: Entries

    func topic(_ entry: UInt32) -> UnsafeRawBufferPointer {
        let base = arena[entry]
        let count = base.load(fromByteOffset: Entry.count, as: UInt16.self)
        return UnsafeRawBufferPointer(start: base + Entry.topic, count: Int(count))
    }

    func version(_ entry: UInt32) -> UInt64 {
        arena[entry].load(fromByteOffset: Entry.version, as: UInt64.self)
    }

    func expiry(_ entry: UInt32) -> WallTime {
        WallTime(
            milliseconds: arena[entry].load(fromByteOffset: Entry.expiry, as: UInt64.self))
    }

    func stamp(_ entry: UInt32) -> MessageStamp {
        arena[entry].load(fromByteOffset: Entry.stamp, as: MessageStamp.self)
    }

    func writer(_ entry: UInt32) -> RetainWriter {
        arena[entry].load(fromByteOffset: Entry.writer, as: RetainWriter.self)
    }

    func recordBytes(_ entry: UInt32) -> UInt32 {
        arena[entry].load(fromByteOffset: Entry.recordBytes, as: UInt32.self)
    }

    /// Returns the topic's record if it is cached. The buffer is valid until the index changes.
    func record(_ entry: UInt32) -> UnsafeRawBufferPointer? {
        let position = arena[entry].load(fromByteOffset: Entry.record, as: UInt64.self)
        return records.record(at: position, recordBytes(entry))
    }

    func tenantNumber(_ entry: UInt32) -> Int {
        Int(arena[entry].load(fromByteOffset: Entry.tenant, as: UInt32.self))
    }

    func tenantName(_ entry: UInt32) -> [UInt8] { tenants[tenantNumber(entry)]?.name ?? [] }

    // MARK: Lookup

    func tenant(_ name: [UInt8]) -> Int? { numbers[ByteKey(name)] }

    /// The first position whose topic is not before `topic`.
    func lowerBound(_ tenant: Int, _ topic: UnsafeRawBufferPointer) -> Position {
        guard let blocks = tenants[tenant]?.blocks else { return Position(block: 0, offset: 0) }
        // Find the last block that starts at or before the topic.
        let next = blocks.indices.partitionPoint {
            TopicOrder.compare(self.topic(blocks[$0][0]), topic) > 0
        }
        guard next > 0 else { return Position(block: 0, offset: 0) }
        let block = next - 1
        let offset = blocks[block].indices.partitionPoint {
            TopicOrder.compare(self.topic(blocks[block][$0]), topic) >= 0
        }
        return offset == blocks[block].count
            ? Position(block: block + 1, offset: 0) : Position(block: block, offset: offset)
    }

    func entry(_ tenant: Int, _ position: Position) -> UInt32? {
        guard let blocks = tenants[tenant]?.blocks, position.block < blocks.count else {
            return nil
        }
        return blocks[position.block][position.offset]
    }

    /// Returns a tenant's block by index, or nil if the index is past the last block.
    func block(_ tenant: Int, _ number: Int) -> [UInt32]? {
        guard let blocks = tenants[tenant]?.blocks, number < blocks.count else { return nil }
        return blocks[number]
    }

    func next(_ tenant: Int, _ position: Position) -> Position {
        guard let blocks = tenants[tenant]?.blocks, position.block < blocks.count else {
            return position
        }
        return position.offset + 1 < blocks[position.block].count
            ? Position(block: position.block, offset: position.offset + 1)
            : Position(block: position.block + 1, offset: 0)
    }

    func find(_ tenant: Int, _ topic: UnsafeRawBufferPointer) -> UInt32? {
        guard let entry = entry(tenant, lowerBound(tenant, topic)),
            TopicOrder.compare(self.topic(entry), topic) == 0
        else { return nil }
        return entry
    }

    // MARK: Updates

    /// Adds or changes a topic; returns its entry.
    @discardableResult
    mutating func set(
        _ tenant: [UInt8], _ topic: UnsafeRawBufferPointer, version: UInt64, expiry: WallTime,
        recordBytes: UInt32, stamp: MessageStamp, writer: RetainWriter
    ) -> UInt32 {
        let number = makeTenant(tenant)
        let known = find(number, topic)
        let entry = known ?? insert(number, topic)
        uncacheRecord(entry)
        let before = UInt64(self.recordBytes(entry))
        tenants[number]?.bytes += UInt64(recordBytes)
        tenants[number]?.bytes -= before
        recordBytesTotal = recordBytesTotal + UInt64(recordBytes) - before
        if ReservedTopics.isBrokerStatistic(topic) {
            tenants[number]?.systemTopics += known == nil ? 1 : 0
            tenants[number]?.systemBytes += Int(recordBytes) - Int(before)
        } else if known == nil {
            tenants[number]?.memoryBytes += Self.memoryBytes(of: topic)
        }
        leaveHeap(entry)
        let base = arena[entry]
        base.storeBytes(of: version, toByteOffset: Entry.version, as: UInt64.self)
        base.storeBytes(
            of: expiry.milliseconds, toByteOffset: Entry.expiry, as: UInt64.self)
        base.storeBytes(of: recordBytes, toByteOffset: Entry.recordBytes, as: UInt32.self)
        base.storeBytes(of: stamp, toByteOffset: Entry.stamp, as: MessageStamp.self)
        base.storeBytes(of: writer, toByteOffset: Entry.writer, as: RetainWriter.self)
        if expiry != .distantFuture { enterHeap(entry) }
        return entry
    }

    private mutating func makeTenant(_ name: [UInt8]) -> Int {
        if let number = numbers[ByteKey(name)] { return number }
        let number = freeTenants.popLast() ?? tenants.count
        if number == tenants.count { tenants.append(nil) }
        tenants[number] = Tenant(name: name)
        numbers[ByteKey(name)] = number
        return number
    }

    private mutating func insert(_ tenant: Int, _ topic: UnsafeRawBufferPointer) -> UInt32 {
        let entry = arena.allocate(Entry.topic + topic.count)
        let base = arena[entry]
        base.initializeMemory(as: UInt8.self, repeating: 0, count: Entry.topic)
        base.storeBytes(of: UInt32(tenant), toByteOffset: Entry.tenant, as: UInt32.self)
        base.storeBytes(
            of: UInt16(truncatingIfNeeded: topic.count), toByteOffset: Entry.count,
            as: UInt16.self)
        if let start = topic.baseAddress, topic.count > 0 {
            (base + Entry.topic).copyMemory(from: start, byteCount: topic.count)
        }
        insertEntry(entry, tenant, lowerBound(tenant, topic))
        tenants[tenant]?.topics += 1
        count += 1
        return entry
    }

    private mutating func insertEntry(_ entry: UInt32, _ tenant: Int, _ position: Position) {
        guard let blockCount = tenants[tenant]?.blocks.count else { return }
        var position = position
        if blockCount == 0 {
            tenants[tenant]?.blocks.append([entry])
            return
        }
        if position.block == blockCount {
            // Insert after the last topic of the previous block.
            position.block -= 1
            position.offset = tenants[tenant]?.blocks[position.block].count ?? 0
        }
        tenants[tenant]?.blocks[position.block].insert(entry, at: position.offset)
        guard let block = tenants[tenant]?.blocks[position.block], block.count > Self.blockMax
        else { return }
        let half = block.count / 2
        tenants[tenant]?.blocks[position.block] = Array(block[..<half])
        tenants[tenant]?.blocks.insert(Array(block[half...]), at: position.block + 1)
    }

    /// Removes a topic. Removing a tenant's last topic also removes the tenant.
    mutating func remove(_ entry: UInt32) {
        let number = tenantNumber(entry)
        let topic = topic(entry)
        let position = lowerBound(number, topic)
        leaveHeap(entry)
        let bytes = UInt64(recordBytes(entry))
        tenants[number]?.bytes -= bytes
        recordBytesTotal -= bytes
        tenants[number]?.topics -= 1
        if ReservedTopics.isBrokerStatistic(topic) {
            tenants[number]?.systemTopics -= 1
            tenants[number]?.systemBytes -= Int(bytes)
        } else {
            tenants[number]?.memoryBytes -= Self.memoryBytes(of: topic)
        }
        tenants[number]?.blocks[position.block].remove(at: position.offset)
        if tenants[number]?.blocks[position.block].isEmpty == true {
            tenants[number]?.blocks.remove(at: position.block)
        }
        uncacheRecord(entry)
        arena.free(entry, Entry.topic + topic.count)
        count -= 1
        removals += 1
        if let tenant = tenants[number], tenant.topics == 0 {
            numbers[ByteKey(tenant.name)] = nil
            tenants[number] = nil
            freeTenants.append(number)
        }
    }

    // MARK: Records

    /// Caches a record that has just been written, if the cache has room.
    mutating func cacheWritten(_ record: UnsafeRawBufferPointer, of entry: UInt32) {
        if records.hasRoom(for: record.count) { cacheRecord(record, of: entry) }
    }

    /// Caches a record that has been read, so that the next query finds it in memory.
    mutating func cacheRecord(_ record: UnsafeRawBufferPointer, of entry: UInt32) {
        guard record.count == Int(recordBytes(entry)), self.record(entry) == nil else { return }
        let position = records.keep(record)
        arena[entry].storeBytes(of: position, toByteOffset: Entry.record, as: UInt64.self)
    }

    private mutating func uncacheRecord(_ entry: UInt32) {
        let position = arena[entry].load(fromByteOffset: Entry.record, as: UInt64.self)
        records.forget(position, recordBytes(entry))
        arena[entry].storeBytes(of: UInt64(0), toByteOffset: Entry.record, as: UInt64.self)
    }

    /// Returns every `step`th entry, without visiting the others.
    func sample(every step: Int) -> [UInt32] {
        var samples: [UInt32] = []
        var offset = step - 1
        for case let tenant? in tenants {
            for block in tenant.blocks {
                while offset < block.count {
                    samples.append(block[offset])
                    offset += step
                }
                offset -= block.count
            }
        }
        return samples
    }

    // MARK: Expiry

    /// The entry that expires first.
    var firstToExpire: UInt32? { heap.first }

    private func precedes(_ left: UInt32, _ right: UInt32) -> Bool {
        let first = expiry(left)
        let second = expiry(right)
        return first == second ? version(left) < version(right) : first < second
    }

    private func setPosition(_ entry: UInt32, _ position: Int) {
        arena[entry].storeBytes(
            of: UInt32(position), toByteOffset: Entry.heapIndex, as: UInt32.self)
    }

    private mutating func enterHeap(_ entry: UInt32) {
        heap.append(entry)
        setPosition(entry, heap.count)
        siftUp(heap.count - 1)
    }

    private mutating func leaveHeap(_ entry: UInt32) {
        let position = Int(arena[entry].load(fromByteOffset: Entry.heapIndex, as: UInt32.self)) - 1
        guard position >= 0 else { return }
        setPosition(entry, 0)
        let last = heap.removeLast()
        guard position < heap.count else { return }
        heap[position] = last
        setPosition(last, position + 1)
        siftUp(position)
        siftDown(position)
    }

    private mutating func swapPositions(_ left: Int, _ right: Int) {
        heap.swapAt(left, right)
        setPosition(heap[left], left + 1)
        setPosition(heap[right], right + 1)
    }

    private mutating func siftUp(_ start: Int) {
        var position = start
        while position > 0, precedes(heap[position], heap[(position - 1) / 2]) {
            swapPositions(position, (position - 1) / 2)
            position = (position - 1) / 2
        }
    }

    private mutating func siftDown(_ start: Int) {
        var position = start
        while true {
            var least = position
            for child in [2 * position + 1, 2 * position + 2]
            where child < heap.count && precedes(heap[child], heap[least]) {
                least = child
            }
            if least == position { return }
            swapPositions(position, least)
            position = least
        }
    }
}
