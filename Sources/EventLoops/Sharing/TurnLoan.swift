import Base

/// Lets an idle worker run a turn of the sleeping cluster loop instead of waking it.
///
/// ```
///   without:  worker -wake-> cluster loop -> disk -wake-> cluster loop -wake-> worker
///   with:     worker, borrowed turn -> disk -wake-> borrowed turn, worker
/// ```
/// A borrowed turn handles mail only, through the cluster loop's own rings, so the order of all
/// mail stays the same. It never touches the lender's poller or fires its timers. A loop that has
/// sockets therefore cannot lend. The handler must not touch a file, except through a `WriteRing`.
///
/// One per `MailFabric`. Invariant: the lender's state belongs to the holder of `lock`. The
/// lender's thread holds it except while it sleeps. A worker never waits for it.
final class TurnLoan: @unchecked Sendable {
    /// More mail than this is left to the cluster loop, which then works in parallel.
    static var mailBytesMax: Int { 16 << 10 }

    private static var offeredCell: Int { 0 }

    let lock = OwnerLock()
    private var lender: (loop: EventLoop, isLight: () -> Bool)?
    private let cells = AtomicCells(count: 1)

    var isOffered: Bool { cells.load(Self.offeredCell) != 0 }

    func offer(_ loop: EventLoop, isLight: @escaping () -> Bool) {
        lock.lock()
        lender = (loop, isLight)
        cells.publish(Self.offeredCell, 1)
    }

    func withdraw() {
        cells.publish(Self.offeredCell, 0)
        lender = nil
        lock.unlock()
    }

    /// Runs a turn of the lender. Returns false if its own thread must do that.
    func borrow(by worker: EventLoop) -> Bool {
        guard lock.tryLock() else { return false }
        defer { lock.unlock() }
        guard let lender, lender.loop.handle.isAsleep, lender.isLight() else { return false }
        return lender.loop.runBorrowedTurn(by: worker)
    }
}
