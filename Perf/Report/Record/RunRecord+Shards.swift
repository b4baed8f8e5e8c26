extension RunRecord {
    /// The head, stages and seconds of a run from those of its shards, in the order of their
    /// numbers. The caller adds the results.
    package init(merging shards: [RunRecord]) {
        self.init(head: shards.first?.head ?? RunHead())
        head.shard = nil
        faults = shards.first?.faults ?? []
        let all = shards.map { $0.bounded().samples }
        let seconds = Int(min(all.compactMap(\.last?.atSeconds).max() ?? 0, 1e6).rounded())
        samples = (0..<max(seconds, 0)).map {
            var sample = RunSample()
            sample.atSeconds = Double($0 + 1)
            return sample
        }
        for own in all { add(own) }
    }

    /// A shard's samples are about a second long. Each second takes the one that covers its middle.
    private mutating func add(_ own: [RunSample]) {
        var next = 0
        for second in samples.indices {
            while next < own.count, own[next].atSeconds < Double(second) + 0.5 { next += 1 }
            guard next < own.count else { return }
            samples[second].add(own[next])
        }
    }
}

extension RunSample {
    /// Percentiles cannot be added, so the highest stands for all shards, as does the busiest
    /// generator. Several shards may watch the same broker.
    fileprivate mutating func add(_ other: RunSample) {
        func higher<Value: Comparable>(_ field: WritableKeyPath<RunSample, Value?>) {
            self[keyPath: field] = [self[keyPath: field], other[keyPath: field]].compactMap { $0 }
                .max()
        }
        sent += other.sent
        received += other.received
        receivedPerSecond += other.receivedPerSecond
        connections = (connections ?? 0) + (other.connections ?? 0)
        latency = latency?.raised(to: other.latency) ?? other.latency
        acknowledgement =
            acknowledgement?.raised(to: other.acknowledgement) ?? other.acknowledgement
        higher(\.generatorCPUCores)
        higher(\.brokerCPUCores)
        higher(\.brokerMemoryBytes)
        higher(\.brokerWrittenBytes)
    }
}

extension LatencySummary {
    fileprivate func raised(to other: LatencySummary?) -> LatencySummary {
        let other = other ?? self
        return LatencySummary(
            p50: Swift.max(p50, other.p50), p90: Swift.max(p90, other.p90),
            p99: Swift.max(p99, other.p99), p999: Swift.max(p999, other.p999),
            max: Swift.max(max, other.max))
    }
}
