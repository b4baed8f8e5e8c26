/// The connections that a loop reads without waiting for an event, and the bytes that it may read
/// from them in one turn.
///
/// ```
///   ready:  resumed, or an EOF is pending      all are served in the next turn
///   busy:   the last read left input behind    served in rotation, within the turn's budget
/// ```
/// Owned by one loop. A flag in each record keeps a connection from being in a list twice.
///
/// Connections take turns, and not tenants, because a loop knows no tenants.
struct ReadSchedule: ~Copyable {
    /// The smallest read. Smaller ones would cost more in system calls than they save in latency.
    static var shareMin: Int { 4 * EventLoop.smallTailMax }

    var ready = ConnectionList()
    var busy = ConnectionList()
    /// The value of `LoopCounters.bytesIn` at which this turn's budget is spent.
    private var budgetEnd: UInt64 = 0

    var isEmpty: Bool { ready.isEmpty && busy.isEmpty }

    mutating func beginTurn(bytesIn: UInt64, budget: Int) { budgetEnd = bytesIn &+ UInt64(budget) }

    func isBudgetSpent(bytesIn: UInt64) -> Bool { bytesIn >= budgetEnd }

    /// The size of one read. It shrinks as more connections are busy, so that a round stays short.
    func share(of budget: Int, atMost readSize: Int) -> Int {
        busy.isEmpty ? readSize : min(readSize, max(Self.shareMin, budget / (busy.count + 1)))
    }
}
