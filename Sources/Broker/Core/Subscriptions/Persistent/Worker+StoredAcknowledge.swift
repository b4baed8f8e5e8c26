import Base
import KV

extension Worker {
    /// Proposes one command for each session whose acknowledgements cannot wait, or can share a
    /// write of this turn. Called at the end of the turn.
    func flushAcknowledgements() {
        if !deliverer.acknowledging.due.isEmpty {
            for ref in deliverer.acknowledging.due { deliverer.flushAcknowledgements(of: ref) }
            deliverer.acknowledging.removeDue()
        }
        if !services.groupAcknowledgements.isEmpty { groupHandler.flushGroupAcknowledgements() }
        guard deliverer.acknowledging.held.mayHoldSessions else { return }
        client.forEachRangeWithNewCommands { range in
            deliverer.proposeHeld(
                deliverer.acknowledging.held.release(withCommandsTo: range, now: now))
        }
    }
}
