/// The entrances to `StreamReaders`, which exists only after the first replay of a stream.
extension SubscriptionHandler {
    func readsStreams(_ session: SessionHandle) -> Bool {
        streams?.subscriptions(of: session.ref).isEmpty == false
    }

    /// Records that a message from the replay of a stream was not delivered.
    func recordStreamLoss(of message: borrowing Message, _ session: SessionHandle) {
        streams?.recordLoss(of: ReplayFilter.origin(of: message), session.ref)
    }

    /// Resumes the replays of streams and of retained messages after the client has consumed some.
    func resumeReplays(_ session: SessionHandle) {
        streams?.resume(session)
        replayer.resumeRetainedReplays(session)
    }
}
