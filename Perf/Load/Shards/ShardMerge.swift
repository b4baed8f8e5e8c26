import PerfReport

/// The one verdict of a run that several generators shared.
package struct ShardMerge {
    /// Shards whose stages begin further apart than this get a warning.
    private static let stepSeconds = 1.0

    /// It looks like the record of a run without shards, and has `RunEnd.merge`.
    package private(set) var record: RunRecord
    package let outcome: LoadOutcome
    private let set: ShardSet
    private let ledgers: [ShardLedger]
    private let clocks: ClockOffsets

    package init(_ set: ShardSet) throws {
        self.set = set
        let ledgers = try set.members.compactMap { member in
            try member.record.ledger.map { try ShardLedger.open($0, of: member.name) }
        }
        for (position, ledger) in ledgers.enumerated()
        where ledger.identity != ShardLedger.identity(of: set.members[position].head) {
            throw ScenarioError("the ledger of \(set.members[position].name) is another run's")
        }
        self.ledgers = ledgers
        clocks = ClockOffsets(
            fastest: ledgers.map { ledger in
                ledgers.indices.map { sender in ledger.loops.compactMap { $0.fastest[sender] }.min()
                }
            }, kernelErrors: ledgers.map(\.kernelClockError))
        var rules = ledgers[0].rules
        rules.partialReceivers = ledgers.flatMap(\.rules.partialReceivers)
        let audit = DeliveryAudit(ledgers, clocks)
        outcome = LoadOutcome(ledgers.map(\.result) + [audit.result], of: rules, failures: [])
        record = RunRecord(merging: set.members.map(\.record))
        record.end = end(estimatedGroups: audit.estimatedGroups)
        if audit.uncheckedCount > 0 {
            let found = "\(audit.uncheckedCount) were missing when a shard ended; raise drain"
            record.end?.checks?.append(
                RunCheck("all acknowledged messages are checked", found: found, passed: false))
        }
    }

    private var ends: [RunEnd] { self.set.members.compactMap(\.record.end) }

    private func end(estimatedGroups: [Int]) -> RunEnd {
        var results = ledgers[0].results
        for ledger in ledgers.dropFirst() { results.add(ledger.results) }
        results.groups = outcome.tallies
        var end = RunEnd()
        end.take(outcome)
        end.durationSeconds = ends.map(\.durationSeconds).max() ?? 0
        // The wait for other shards at the end is not part of the rate.
        end.receivedPerSecond = Double(end.received) / max(end.durationSeconds, 1e-3)
        end.connections = Int(outcome.counters.ready)
        end.memoryAfterBytes = ends.compactMap(\.memoryAfterBytes).max()
        let agreed = Set(ends.flatMap { $0.tls ?? [] })
        if !agreed.isEmpty { end.tls = agreed.sorted() }
        results.write(into: &end, thresholds: ledgers[0].thresholds)
        end.checks? += ownFailures()
        end.endedEarly = ends.compactMap(\.endedEarly).first
        end.warnings =
            results.silentGroups(among: rules.subscribers) + clockWarnings() + stepWarnings()
            + estimatedGroups.map {
                "\(results.names[$0]) has too many missing or repeated messages to list; they were "
                    + "only counted, so a duplicate can hide a loss"
            } + ownWarnings()
        end.merge = RunMerge(
            run: set.run, shards: set.members.map { RunMerge.Generator($0.record) },
            clockError: clocks.latencyError.map { Double($0) / 1_000 })
        return end
    }

    private var rules: RecordedRules { ledgers[0].rules }

    /// A shard's checks are its failed commands, and why it skipped stages.
    private func ownFailures() -> [RunCheck] {
        ends.enumerated().flatMap { position, end in
            (end.checks ?? []).filter { !$0.passed }.map {
                RunCheck("shard \(position + 1): \($0.condition)", found: $0.found, passed: false)
            }
        }
    }

    /// A warning that all shards have appears once.
    private func ownWarnings() -> [String] {
        let all = ends.map { $0.warnings ?? [] }
        let common = all[0].filter { warning in all.allSatisfy { $0.contains(warning) } }
        return common.map { "each shard: \($0)" }
            + all.enumerated().flatMap { position, warnings in
                warnings.filter { !common.contains($0) }.map { "shard \(position + 1): \($0)" }
            }
    }

    private func clockWarnings() -> [String] {
        guard clocks.provenDifference > 0 else { return [] }
        let difference = NumberText.latency(Double(clocks.provenDifference) / 1_000)
        return ["the generators' clocks differ by at least \(difference); synchronize them"]
    }

    /// Shards are out of step if their stages began at different times, or if one ended while
    /// another still published.
    private func stepWarnings() -> [String] {
        var warnings: [String] = []
        for (index, stage) in ledgers[0].results.stages.enumerated() where warnings.isEmpty {
            let starts = ledgers.compactMap { $0.results.stages[index].startSeconds }
            let spread = (starts.max() ?? 0) - (starts.min() ?? 0)
            guard spread > Self.stepSeconds else { continue }
            warnings.append(
                "the shards began '\(stage.name)' up to \(NumberText.time(spread)) apart; give the "
                    + "stages before it a duration")
        }
        for (receiver, ledger) in ledgers.enumerated() {
            guard let end = ledger.loops.filter({ !$0.accounts.isEmpty }).map(\.owedUntil).min(),
                let sender = ledgers.indices.first(where: { sender in
                    let time = end + clocks.range(from: receiver, to: sender).lowerBound
                    return sender != receiver
                        && ledgers[sender].loops.contains { $0.history.lastChange > time }
                })
            else { continue }
            warnings.append(
                "shard \(receiver + 1) ended too soon to check the last messages of shard "
                    + "\(sender + 1); raise drain")
        }
        return warnings
    }
}

extension RunMerge.Generator {
    fileprivate init(_ record: RunRecord) {
        self.init()
        connections = record.samples.compactMap(\.connections).max() ?? 0
        cpuCores = record.samples.compactMap(\.generatorCPUCores).max()
        sent = record.end?.sent ?? 0
        received = record.end?.received ?? 0
        sendDelay = record.end?.sendDelay
        latency = record.end?.latency.map { curve in
            func value(_ percentile: Double) -> Double { curve.value(at: percentile) ?? 0 }
            return LatencySummary(
                p50: value(50), p90: value(90), p99: value(99), p999: value(99.9), max: curve.max)
        }
    }
}
