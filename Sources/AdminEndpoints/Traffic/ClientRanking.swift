import APIModel
import Base
import NodeAPI

/// Collects the clients with the most traffic: their open connections, and those that have closed
/// recently.
struct ClientRanking {
    private struct Entry {
        var node: NodeID
        var client: RankingPage.Client
        /// In thousandths per second; 0 in a ranking by totals.
        var rate: UInt64
        var connects: UInt64
    }

    /// Nil to rank by connects.
    private let counter: Traffic.Counter?
    private let isByRate: Bool
    private let limit: Int
    private var best: [Entry] = []

    init(by counter: Traffic.Counter?, isByRate: Bool, limit: Int) {
        self.counter = counter
        self.isByRate = isByRate
        self.limit = limit
    }

    /// A connection with a lower total cannot enter a ranking by totals.
    var minimum: UInt64 { best.count == limit ? best.last.map { rank($0).1 &+ 1 } ?? 0 : 0 }

    mutating func addOpen(_ page: RankingPage, rates: [UInt64] = [], on node: NodeID) {
        best += page.clients.enumerated().map {
            Entry(node: node, client: $1, rate: $0 < rates.count ? rates[$0] : 0, connects: 1)
        }
        trim()
    }

    /// Call this last, with the clients of all workers.
    mutating func addClosed(_ clients: [(node: NodeID, recent: RecentClient)]) {
        let closed = clients.map { node, recent in
            let rate = counter.map { recent.rates[$0] } ?? recent.connectRate
            return Entry(
                node: node, client: recent.client, rate: isByRate ? rate : 0,
                connects: recent.connects)
        }
        let byClient = Dictionary(grouping: best + closed) {
            [$0.client.tenant, $0.client.clientID]
        }
        best = byClient.values.map { parts in
            var parts = parts.sorted { $0.client.connectedAt < $1.client.connectedAt }
            let newest = parts.removeLast()
            return parts.reduce(into: newest) { sum, part in
                sum.client.traffic.add(part.client.traffic)
                sum.rate &+= part.rate
                sum.connects &+= part.connects
            }
        }
        trim()
    }

    var bodies: [RankedClientBody] {
        best.map {
            RankedClientBody(
                $0.client, on: $0.node, connects: $0.connects, rate: isByRate ? $0.rate : nil)
        }
    }

    private mutating func trim() { best = Array(best.sorted { rank($0) > rank($1) }.prefix(limit)) }

    private func rank(_ entry: Entry) -> (UInt64, UInt64) {
        (entry.rate, counter.map { entry.client.traffic[$0] } ?? entry.connects)
    }
}
