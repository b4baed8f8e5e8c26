/// Gives each broker the better of its plausible settings.
extension Comparison {
    /// Runs both variants of each broker that has two, once. At saturation, the one that takes less
    /// CPU for a message wins, and at a fixed rate the one with the lower median latency.
    /// `run` runs a comparison.
    package func choosingSettings(_ run: (Comparison) throws -> [RunRecord]) rethrows -> Comparison
    {
        var once = options
        once.rounds = 1
        let chosen = try brokers.map { spec -> BrokerSpec in
            guard let files = spec.otherFiles else { return spec }
            var other = spec
            other.files = files
            once.keepsBrokers = false
            let runs = try run(Comparison(brokers: [spec, other], options: once))
            let costs = runs.compactMap(Self.cost)
            return costs.count == 2 && costs[1] < costs[0] ? other : spec
        }
        return Comparison(brokers: chosen, options: options)
    }

    private static func cost(of run: RunRecord) -> Double? {
        let metric: RatioTable.Metric = run.head.offeredPerSecond == nil ? .cpu : .p50
        return SummarySection.verdict(run).0 == false ? .infinity : run.end.flatMap(metric.value)
    }
}
