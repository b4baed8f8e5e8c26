/// Decides whether a retained message in a persistent session's queue is outdated.
///
/// Owned by one worker. Its `WaitingPush` and the later ones wait while it is pending, so the
/// session's credit bounds the checks. If a query fails, the message is sent.
final class RetainedCheck {
    /// What kind of message is in doubt.
    enum Subject {
        /// It is outdated if the store no longer has its topic, and `replacedCopy` if the store has
        /// a newer version.
        case replayedCopy(version: UInt64)
        /// It is outdated unless the session's queue may have dropped its replacement.
        case replacedCopy
        /// It precedes this subscription, and is outdated unless another one matches its topic.
        case live(SubscriptionStart)
    }

    /// What becomes of the message.
    enum Verdict {
        case pending, send, skip
    }

    let session: SessionRef
    let topic: [UInt8]
    var subject: Subject
    var verdict = Verdict.pending

    init(_ subject: Subject, _ message: borrowing Message, _ session: SessionRef) {
        self.session = session
        self.subject = subject
        topic = [UInt8](message.topicName)
    }
}
