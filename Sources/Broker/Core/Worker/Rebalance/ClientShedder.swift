import Base
import NodeAPI

/// Counts the movable clients of one worker, and chooses those that it disconnects in a round.
///
/// Owned by that worker. It visits the session table in scattered order, so that a tenant whose
/// clients connected together gives up only its share. A connection that is younger than the round
/// is never chosen, so a client that comes back to this node stays.
struct ClientShedder {
    /// A prime above any number of cells, so that its multiples reach every cell.
    private static let stride = 2_654_435_761

    private(set) var order = ShedOrder()
    private(set) var report = ShedReport()
    private var cellCount = 0
    private var firstNewGeneration: UInt32 = 0
    private var cursor = 0
    /// The grants of each rank that are used up.
    private var used = MoveRank.zeros
    /// How many cells may be visited until the next order.
    private var visitsLeft = 0
    private var fruitlessVisits = 0

    var hasWork: Bool { !report.isCounted || visitsLeft > 0 && openRank(from: 0) != nil }

    mutating func receive(_ new: ShedOrder, _ sessions: borrowing LocalSessionTable) {
        if new.round != order.round {
            self = ClientShedder()
            report.round = new.round
            (cellCount, firstNewGeneration) = (sessions.cellCount, sessions.nextGeneration)
        }
        order = new
        visitsLeft = min(cellCount, RebalanceLimits.visitsPerTick)
        guard fruitlessVisits > cellCount * RebalanceLimits.passesMax else { return }
        fruitlessVisits = 0
        while let rank = openRank(from: 0) {
            let open = order.granted[rank] - used[rank]
            used[rank] += open
            report.handled += open
            report.skipped += open
        }
    }

    /// Does the work of one turn, and returns the connections to close.
    mutating func advance(
        _ sessions: borrowing LocalSessionTable, rank: (SessionHandle) -> MoveRank?
    ) -> [SessionRef] {
        guard report.isCounted else {
            let end = min(cursor + RebalanceLimits.visitsPerTurn, cellCount)
            for cell in cursor..<end {
                guard let found = candidate(cell, sessions).flatMap(rank) else { continue }
                report.movable[found.rawValue] += 1
            }
            (cursor, report.isCounted) = (end, end == cellCount)
            return []
        }
        var chosen: [SessionRef] = []
        for _ in 0..<RebalanceLimits.visitsPerTurn {
            guard hasWork, chosen.count < RebalanceLimits.closesPerTurn else { break }
            cursor = (cursor + Self.stride) % cellCount
            visitsLeft -= 1
            fruitlessVisits += 1
            guard let session = candidate(cursor, sessions), let found = rank(session),
                let open = openRank(from: found.rawValue)
            else { continue }
            fruitlessVisits = 0
            used[open] += 1
            report.handled += 1
            if found == .atRisk { report.atRisk += 1 }
            chosen.append(session.ref)
        }
        return chosen
    }

    private func candidate(_ cell: Int, _ sessions: borrowing LocalSessionTable) -> SessionHandle? {
        guard let session = sessions.session(at: cell) else { return nil }
        let position = session.pointee.generation &- firstNewGeneration
        return position < sessions.nextGeneration &- firstNewGeneration ? nil : session
    }

    private func openRank(from lowest: Int) -> Int? {
        (lowest..<used.count).first { used[$0] < order.granted[$0] }
    }
}
