import Base

/// Chooses the one move that best evens out ranges over places: leaders over nodes, or replicas
/// over the loops of a node.
///
/// A pure function of its input. Every loop computes the same move from the same reports, and only
/// the loop that holds the range acts on it. Busy ranges move by load and the others by count, so
/// the two rules never undo each other. Each move lowers a sum of squares, so moves end while the
/// load is steady.
package struct SpreadPlanner {
    /// A leader or a replica. Places are indices into `capacities`.
    package struct Item {
        package var range: RangeID
        package var load: Int
        package var place: Int
        /// The places to which it may move now.
        package var targets: [Int]

        package init(range: RangeID, load: Int, place: Int, targets: [Int]) {
            self.range = range
            self.load = load
            self.place = place
            self.targets = targets
        }
    }

    /// A move, with the loads or counts of the two places before it.
    package struct Move: Equatable {
        package let range: RangeID
        package let source: Int
        package let target: Int
        package let isByLoad: Bool
        package let sourceAmount: Int
        package let targetAmount: Int
    }

    private let items: [Item]
    /// The number of loops in each place.
    private let capacities: [Int]
    private let busyLoad: Int

    package init(items: [Item], capacities: [Int], busyLoad: Int) {
        self.items = items.sorted { ($0.range, $0.place) < ($1.range, $1.place) }
        self.capacities = capacities
        self.busyLoad = busyLoad
    }

    /// The best move of a busy range, if the loads per loop differ clearly.
    package var moveByLoad: Move? {
        let loads = sums(\.load)
        return best(isByLoad: true) { item, target in
            guard item.load >= busyLoad else { return nil }
            let (from, to) = (Double(capacities[item.place]), Double(capacities[target]))
            let (high, low) = (Double(loads[item.place]) / from, Double(loads[target]) / to)
            let step = Double(item.load) * (1 / from + 1 / to) / 2
            // The move narrows the gap by two steps. With a gap of one step it would only swap the
            // places, and noise would move the range back.
            guard low <= high * BalancerLimits.targetLoadShareMax,
                high - low >= step * BalancerLimits.loadGapMin
            else { return nil }
            return (Double(item.load) * (high - low - step), loads[item.place], loads[target])
        }
    }

    /// The best move of a range that is not busy. It evens out the ranges of each store and, if
    /// `evensTotals` is set, then those of all stores together.
    package func moveByCount(evensTotals: Bool) -> Move? {
        let totals = sums { _ in 1 }
        var counts: [StoreKind: [Int]] = [:]
        for store in StoreKind.allCases { counts[store] = sums { $0.range.store == store ? 1 : 0 } }
        return best(isByLoad: false) { item, target in
            guard item.load < busyLoad, let counts = counts[item.range.store] else { return nil }
            let gap = counts[item.place] - counts[target]
            let totalGap = totals[item.place] - totals[target]
            let gain = Double(gap * 2 * items.count + totalGap)
            if gap >= 2 { return (gain, counts[item.place], counts[target]) }
            guard evensTotals, gap == 1, totalGap >= 2 else { return nil }
            return (gain, totals[item.place], totals[target])
        }
    }

    private func sums(_ amount: (Item) -> Int) -> [Int] {
        var sums = Array(repeating: 0, count: capacities.count)
        for item in items { sums[item.place] += amount(item) }
        return sums
    }

    private func best(
        isByLoad: Bool, _ rate: (Item, Int) -> (gain: Double, source: Int, target: Int)?
    ) -> Move? {
        var best: (gain: Double, move: Move)?
        for item in items {
            for target in item.targets where target != item.place {
                guard let rating = rate(item, target), rating.gain > best?.gain ?? -.infinity
                else { continue }
                let move = Move(
                    range: item.range, source: item.place, target: target, isByLoad: isByLoad,
                    sourceAmount: rating.source, targetAmount: rating.target)
                best = (rating.gain, move)
            }
        }
        return best?.move
    }
}
