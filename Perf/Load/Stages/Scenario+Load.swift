/// What the stages of a scenario ask of the broker, as far as the file tells.
extension Scenario {
    /// By stage: the messages per second of all groups, at its start and at its end.
    var offeredRates: [(start: Double, end: Double)] {
        var rates: [Int: Double] = [:]
        func offered(after changes: [Int: Double], in stage: Int) -> Double {
            rates.merge(changes) { $1 }
            return rates.sorted { $0.key < $1.key }.reduce(0) { sum, rate in
                sum + rate.value * connectedShare(of: groups[rate.key].owner ?? rate.key, in: stage)
            }
        }
        return stages.enumerated().map { index, stage in
            (offered(after: stage.rates, in: index), offered(after: stage.ramps, in: index))
        }
    }

    /// Rates change linearly within a stage, so the peak is at the start or the end of one.
    package var peakRate: Double { offeredRates.reduce(0) { max($0, $1.start, $1.end) } }

    /// The shared groups with persistent sessions that go on with fewer members. Some brokers keep
    /// queueing for an offline member, so only its return shows whether messages were lost.
    var scaledDownGroups: [Int] {
        groups.indices.filter { group in
            guard groups[group].subscriptions.first?.isShared == true, !groups[group].cleanStart
            else { return false }
            let shares = stages.indices.map { connectedShare(of: group, in: $0) }
            return shares.enumerated().contains { stage, share in
                share > 0 && shares[..<stage].contains { $0 > share }
            }
        }
    }

    /// The share of a group's clients that a stage means to be connected. The others send nothing.
    func connectedShare(of group: Int, in stage: Int) -> Double {
        let own = stages.flatMap(\.actions).filter { $0.group == group }
        guard own.contains(where: { $0.action == .connect }) else { return 1 }
        // An action applies to the first clients, so an earlier one still holds only beyond those.
        var (decided, connected) = (0.0, 0.0)
        for earlier in stages[...stage].reversed() where earlier.percent > decided {
            let actions = earlier.actions.filter { $0.group == group }.map(\.action)
            let leaves = actions.contains { $0.opposite == .connect } && earlier.undoAfter == nil
            guard leaves || actions.contains(.connect) else { continue }
            if !leaves { connected += earlier.percent - decided }
            decided = earlier.percent
        }
        return connected / 100
    }
}
