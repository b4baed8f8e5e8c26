import Base

/// Decides when a range has shrunk enough that its disk space should be returned.
///
/// ```
///   shrinks by a quarter -> stops shrinking -> checkpoint (the deletions) -> compaction
/// ```
/// Deletions are small, so they would not cause a checkpoint or a compaction by themselves. A range
/// that trims streams does not shrink, and is compacted when it has trimmed a third of its size.
///
/// Owned by a `Checkpointer`, which passes in the sizes of its ranges. One record per range.
package struct SpaceReclaimer {
    /// What the reclaimer needs to know about a replica.
    package struct Sample {
        let range: RangeID
        /// In the keys of the state store.
        let bounds: KeyBounds
        let bytes: UInt64
        /// Whether the state store lacks some of its changes.
        let isChanged: Bool
        /// Whether it has overdue work, which may delete more rows.
        let isBusy: Bool
        /// See `RangeMachine.trimmedBytes`.
        let trimmedBytes: UInt64

        package init(
            _ range: RangeID, _ bounds: KeyBounds, bytes: UInt64, isChanged: Bool,
            isBusy: Bool = false, trimmedBytes: UInt64 = 0
        ) {
            self.range = range
            self.bounds = bounds
            self.bytes = bytes
            self.isChanged = isChanged
            self.isBusy = isBusy
            self.trimmedBytes = trimmedBytes
        }
    }

    package static var reviewInterval: Duration { .seconds(5) }
    /// A range that keeps shrinking is compacted after this many reviews.
    package static var reviewsMax: Int { 12 }

    private struct Record {
        var bounds: KeyBounds
        /// The largest size in the state store since the last compaction.
        var peak: UInt64
        /// The size at the last review.
        var last: UInt64
        /// The consecutive reviews that found the range much smaller than `peak`.
        var reviews = 0
        var isDue = false
        /// The sample's value at the last compaction.
        let trimmedBytes: UInt64

        init(_ sample: Sample) {
            bounds = sample.bounds
            peak = sample.bytes
            last = sample.bytes
            trimmedBytes = sample.trimmedBytes
        }
    }

    /// A range must have shrunk by at least this much.
    package var freedBytesMin = UInt64(RangeLimits.layerBytesMax / 16)
    private var records: [RangeID: Record] = [:]
    /// The compactions that follow the checkpoint being written.
    private var requests: [CompactionRequest] = []
    package private(set) var nextReview = Instant.distantFuture

    package init() {}

    @inline(__always)
    package mutating func noteChange(at now: Instant) {
        if nextReview == .distantFuture { nextReview = now + Self.reviewInterval }
    }

    /// Records a replica that was just loaded. The returned request makes up for a compaction that
    /// a restart or a move has prevented.
    package mutating func open(_ sample: Sample) -> CompactionRequest {
        records[sample.range] = Record(sample)
        return CompactionRequest(
            bounds: sample.bounds, liveBytes: sample.bytes,
            diskBytesMin: 2 * sample.bytes + freedBytesMin)
    }

    /// A compaction rewrites all live data. It pays once a range has trimmed this fraction of its
    /// size.
    private static var trimmedDivisor: UInt64 { 3 }
    /// It also pays once a range has lost this fraction of its peak size.
    private static var shrunkDivisor: UInt64 { 4 }

    /// Returns whether a checkpoint is needed. Call `takeRequests` if none is being written.
    package mutating func review(_ samples: [Sample], now: Instant) -> Bool {
        nextReview = .distantFuture
        let old = exchange(&records, with: [:])
        var needsCheckpoint = false
        for sample in samples {
            var record = old[sample.range] ?? Record(sample)
            let bytes = Self.bytes(in: record, sample, samples)
            if sample.trimmedBytes >= record.trimmedBytes
                + max(freedBytesMin, bytes / Self.trimmedDivisor)
            {
                record.isDue = true
                noteChange(at: now)
            } else if bytes + max(freedBytesMin, record.peak / Self.shrunkDivisor) <= record.peak {
                let isSettled = record.reviews > 0 && bytes >= record.last && !sample.isBusy
                record.reviews += 1
                record.isDue = isSettled || record.reviews >= Self.reviewsMax
                noteChange(at: now)
            } else if record.bounds != sample.bounds {
                record = Record(sample)
            } else {
                (record.reviews, record.isDue) = (0, false)
            }
            record.last = bytes
            records[sample.range] = record
            guard record.isDue else { continue }
            if sample.isChanged { needsCheckpoint = true } else { request(record, sample) }
        }
        return needsCheckpoint
    }

    /// Records that a checkpoint of these ranges has begun.
    package mutating func noteCheckpoint(of samples: [Sample]) {
        for sample in samples {
            var record = records[sample.range] ?? Record(sample)
            record.peak = max(record.peak, sample.bytes)
            records[sample.range] = record
            if record.isDue { request(record, sample) }
        }
    }

    /// The compactions to start once all checkpoints that have begun are on disk.
    package mutating func takeRequests() -> [CompactionRequest] { exchange(&requests, with: []) }

    private mutating func request(_ record: Record, _ sample: Sample) {
        requests.append(CompactionRequest(bounds: record.bounds, liveBytes: record.last))
        records[sample.range] = Record(sample)
    }

    /// A split frees nothing, so the parts of a split range count together.
    private static func bytes(in record: Record, _ sample: Sample, _ all: [Sample]) -> UInt64 {
        guard record.bounds != sample.bounds else { return sample.bytes }
        return all.reduce(0) { sum, part in
            part.bounds.start.withRawSpan { record.bounds.contains($0) } ? sum + part.bytes : sum
        }
    }
}

extension SpaceReclaimer.Sample {
    init(_ replica: RangeReplica) {
        let range = replica.descriptor.id
        self.init(
            range, AppliedState.stored(replica.descriptor.bounds, of: range.store),
            bytes: replica.machine.size.bytes, isChanged: replica.isChanged,
            isBusy: replica.nextDue <= replica.time, trimmedBytes: replica.machine.trimmedBytes)
    }
}
