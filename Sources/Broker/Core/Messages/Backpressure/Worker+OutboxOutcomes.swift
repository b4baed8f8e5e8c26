import Inbox

extension Worker {
    func receiveOutboxOutcome(_ body: RawSpan) {
        guard let (token, outcome) = body.withUnsafeBytes({ OutboxOutcome.decode(message: $0) })
        else {
            metrics.damagedFrames &+= 1
            return
        }
        // The response to the outbox put may have arrived in the same mail, so process it first.
        drainCompletions()
        services.withSession(SessionRef(token: token)) { session in
            if outcome == .willsPublished { return router.handleEarlierWill(outcome, session) }
            guard let stored = session.pointee.stored,
                let serial = stored.outcomes.remove(sequence: outcome.sequence)
            else { return }
            router.complete(serial, outcome, session)
            if stored.outcomes.isOldestSequenceUnknown, session.pointee.phase == .live {
                router.queryOutcome(session)
            }
        }
    }
}
