import Base
import Inbox

/// The postponed wills that are due, and wait for the results of their `WillSearch`.
///
/// Owned by one worker. It has at most one will for each outbox that the worker fans out.
struct WillSearches {
    /// A will is published after this time, even if a node has not responded.
    private static var timeMax: Duration { .seconds(2) }

    struct Search {
        let task: OutboxTask
        var match = WillMatch.nobody
        /// The results from each node that has not sent all of them.
        fileprivate var results: [NodeID: UInt16]
    }

    private var searches: [UInt64: Search] = [:]
    /// Oldest first. The first search is open.
    private var deadlines: ArraySlice<(number: UInt64, time: Instant)> = []
    private var lastNumber: UInt64

    /// Numbers start at a random value, so that a result for an earlier process matches none.
    init(seed: UInt64) { lastNumber = seed }

    var count: Int { deadlines.count }
    var nextDeadline: Instant { deadlines.first?.time ?? .distantFuture }

    /// Returns the number of the search.
    mutating func begin(_ task: OutboxTask, on nodes: [NodeID], now: Instant) -> UInt64 {
        lastNumber &+= 1
        let results = Dictionary(uniqueKeysWithValues: nodes.map { ($0, UInt16(0)) })
        searches[lastNumber] = Search(task: task, results: results)
        deadlines.append((lastNumber, now + Self.timeMax))
        return lastNumber
    }

    /// Returns the search if this was its last result.
    mutating func add(_ match: WillMatch, to number: UInt64, from node: NodeID, workers: UInt16)
        -> Search?
    {
        guard var search = searches[number], let count = search.results[node] else { return nil }
        search.match = search.match.adding(match)
        search.results[node] = count + 1 < workers ? count + 1 : nil
        searches[number] = search
        return search.results.isEmpty ? end(number) : nil
    }

    mutating func takeOverdue(now: Instant) -> Search? {
        guard let first = deadlines.first, first.time <= now else { return nil }
        return end(first.number)
    }

    private mutating func end(_ number: UInt64) -> Search? {
        let search = searches.removeValue(forKey: number)
        while let first = deadlines.first, searches[first.number] == nil { deadlines.removeFirst() }
        return search
    }
}
