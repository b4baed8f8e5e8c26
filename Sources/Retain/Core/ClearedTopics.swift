import Base

/// The writers of the topics that a range has cleared last. A cleared topic has no entry that could
/// name its writer.
///
/// This state is replicated. A topic is remembered for at least `RetainLimits.fanOutSeconds`,
/// unless `RetainLimits.clearedTopicsMax` others have been cleared since.
struct ClearedTopics: WireRecord {
    /// By the hash of the topic.
    private var writers = GenerationTable<UInt32, RetainWriter>()

    var isEmpty: Bool { writers.isEmpty }

    private static func hash(_ tenant: [UInt8], _ topic: RawSpan) -> UInt32 {
        let first = tenant.withUnsafeBytes { BucketHash.hash($0) }
        let second = topic.withUnsafeBytes { BucketHash.hash($0) }
        return UInt32(truncatingIfNeeded: first >> 32 ^ second)
    }

    func writer(_ tenant: [UInt8], _ topic: RawSpan, at time: WallTime) -> RetainWriter {
        // A generation takes topics for one period, and its last one counts for another.
        let end = writers.since.advanced(bySeconds: 2 * RetainLimits.fanOutSeconds)
        guard !isEmpty, time < end else { return .unknown }
        return writers[Self.hash(tenant, topic)] ?? .unknown
    }

    mutating func add(
        _ tenant: [UInt8], _ topic: RawSpan, by writer: RetainWriter, at time: WallTime
    ) {
        guard writer != .unknown else { return }
        writers.advance(
            to: time, periodSeconds: RetainLimits.fanOutSeconds,
            countMax: RetainLimits.clearedTopicsMax)
        writers[Self.hash(tenant, topic)] = writer
    }

    static var blank: Self { Self() }
    mutating func code(_ wire: inout Wire) { wire.field(&writers) }
}
