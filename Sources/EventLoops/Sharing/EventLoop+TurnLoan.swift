import Base

/// Both sides of a `TurnLoan`, and the submission of a `WriteRing`'s write.
extension EventLoop {
    /// Lets workers run this loop's turns whenever `isLight` returns true. Only a cluster loop that
    /// will never have a socket may call this.
    package func lendTurns(if isLight: @escaping () -> Bool) {
        invariant(worker == options.clusterLoop, "loop \(worker.rawValue) cannot lend its turns")
        shared.pointee.lendsTurns = true
        fabric.loan.offer(self, isLight: isLight)
    }

    /// Returns false if the turn has left work or an earlier deadline for the loop's own thread.
    func runBorrowedTurn(by worker: EventLoop) -> Bool {
        let deadline = nextDeadline
        shared.pointee.borrower = worker
        readClocks()
        drainMail()
        handler?.turnEnding()
        pushMail()
        shared.pointee.borrower = nil
        return isIdle && !mailbox.isBlocked && !mailbox.hasArrivals && nextDeadline >= deadline
    }

    func completeWrite(_ result: Int32) {
        guard let ring = shared.pointee.writing.take() else { return }
        shared.pointee.sharesWakeUp = false
        ring.complete(result)
        if ring.owner != worker { shared.pointee.hasWrittenForLender = true }
    }

    /// Lets the lender act on its completed write, and takes the resulting mail in this turn.
    func reportWriteToLender() {
        shared.pointee.hasWrittenForLender = false
        serveLender(mayBorrow: true)
        drainMail()
    }

    /// The last step of a turn.
    func finishSharedWork() {
        if shared.pointee.hasMailedLender {
            shared.pointee.hasMailedLender = false
            let isSmall = mailInTransit(to: options.clusterLoop) <= TurnLoan.mailBytesMax
            serveLender(mayBorrow: isSmall && isIdle)
        }
        submitWrite()
        if !shared.pointee.leaving.isEmpty { sendLeavingConnections() }
        shared.pointee.isDue = !shared.pointee.leaving.isEmpty
    }

    /// Withdraws the loan, and hands over a write that completed while the loop shut down.
    func endSharedWork() {
        if shared.pointee.hasWrittenForLender { serveLender(mayBorrow: false) }
        if shared.pointee.lendsTurns { fabric.loan.withdraw() }
        shared.pointee.lendsTurns = false
    }

    private func serveLender(mayBorrow: Bool) {
        if mayBorrow, fabric.loan.borrow(by: self) { return }
        fabric.handles[options.workers].requestTurn()
    }

    func submitWrite() {
        guard let write = shared.pointee.unsubmitted.take(), case .uring(let poller) = poller
        else { return }
        // A file system may wait for its journal while it accepts a write. A worker must not.
        let isBorrowed = shared.pointee.writing?.owner != worker
        if state.pointee.wakeUps.isActive, state.pointee.pausePoller != nil {
            state.pointee.pausePoller?.submit(write, onKernelThread: isBorrowed)
        } else {
            poller.submit(write, onKernelThread: isBorrowed)
        }
    }
}
