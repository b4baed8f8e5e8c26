import Base

/// The writers of the topics that a range has cleared last. A cleared topic has no entry that could
/// name its writer.
///
/// This state is replicated. A topic is remembered for at least `RetainLimits.fanOutSeconds`,
/// unless `RetainLimits.clearedTopicsMax` others have been cleared since.
///
/// ```
///  recent since u64 | count u16, topics | count u16, older topics
///  topic: hash u32 | writer u32
/// ```
struct ClearedTopics {
    private typealias Writers = [UInt32: RetainWriter]

    private var recent: Writers = [:]
    private var older: Writers = [:]
    private var since = WallTime.zero

    var isEmpty: Bool { recent.isEmpty && older.isEmpty }

    private static func hash(_ tenant: [UInt8], _ topic: RawSpan) -> UInt32 {
        let first = tenant.withUnsafeBytes { BucketHash.hash($0) }
        let second = topic.withUnsafeBytes { BucketHash.hash($0) }
        return UInt32(truncatingIfNeeded: first >> 32 ^ second)
    }

    func writer(_ tenant: [UInt8], _ topic: RawSpan, at time: WallTime) -> RetainWriter {
        // `recent` takes topics for one period, and its last one counts for another.
        guard !isEmpty, time < since.advanced(bySeconds: 2 * RetainLimits.fanOutSeconds) else {
            return .unknown
        }
        let key = Self.hash(tenant, topic)
        return recent[key] ?? older[key] ?? .unknown
    }

    mutating func add(
        _ tenant: [UInt8], _ topic: RawSpan, by writer: RetainWriter, at time: WallTime
    ) {
        guard writer != .unknown else { return }
        if recent.count >= RetainLimits.clearedTopicsMax
            || time >= since.advanced(bySeconds: RetainLimits.fanOutSeconds)
        {
            older = exchange(&recent, with: [:])
            since = time
        }
        recent[Self.hash(tenant, topic)] = writer
    }

    /// Sorts the topics, so that all replicas produce the same bytes.
    func encode(into bytes: inout ByteWriter) {
        bytes.append(bigEndian: since.milliseconds)
        for writers in [recent, older] {
            bytes.append(bigEndian: UInt16(writers.count))
            for (hash, writer) in writers.sorted(by: { $0.key < $1.key }) {
                bytes.append(bigEndian: hash)
                writer.encode(into: &bytes)
            }
        }
    }

    init() {}

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        if reader.isAtEnd { return }
        since = WallTime(milliseconds: try reader.readUInt64(bytes))
        recent = try Self.writers(bytes, &reader)
        older = try Self.writers(bytes, &reader)
    }

    private static func writers(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> Writers {
        var writers: Writers = [:]
        for _ in 0..<(try reader.readUInt16(bytes)) {
            let hash = try reader.readUInt32(bytes)
            writers[hash] = try RetainWriter(bytes, &reader)
        }
        return writers
    }
}
