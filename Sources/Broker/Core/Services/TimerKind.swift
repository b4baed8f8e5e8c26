/// The purpose of a timer.
enum TimerKind: UInt32 {
    case connect = 1
    case keepAlive = 2
    /// Retries outbox messages.
    case outbox = 3
    /// The timeout of a query to the authorizer.
    case access = 4
    /// Checks the memory pressure.
    case overload = 5
    /// Retries work that a range did not accept.
    case retry = 6
    /// Resends the credit of shared group members.
    case groupCredit = 7
    /// Rejects publishes that are still waiting for the route lease.
    case routeLease = 8
    /// The token or grant with which a client logged in may have expired.
    case loginExpiry = 9
    /// A connection's inbound or outbound bandwidth limit may have tokens again.
    case input = 10
    case output = 11
    /// Continues resending the credit of group members; see `GroupMemberTable.slice`.
    case groupCreditSlice = 16
    /// Samples a session's `AcknowledgementDeadline`s.
    case groupDeadline = 12
    /// Resumes the publishers that were paused under memory pressure.
    case slowedPublishers = 17
    /// Retries the claim of a client id that another user held.
    case claim = 20
    /// PUBACKs of persistent sessions may have waited too long for a write to share.
    case heldAcknowledgements = 24
    /// The oldest acknowledgement that a clean session delays may have reached its deadline.
    case cleanDelays = 32
    /// The next query about a congested queue is due, or a deadline has been reached.
    case storedDelays = 33
    /// The next query is due about a group's queue that holds messages from this worker's
    /// publishers.
    case diversion = 34
    /// Resumes reading from paused clients that have acknowledgements outstanding.
    case readAhead = 35
    /// A QoS 2 publish may have missed the outcome that its outbox sent.
    case outboxOutcome = 36
    /// Judges whether delayed publishes harm other subscribers.
    case delayReview = 37
    /// A connection may have missed the notice that the will before it has been published.
    case earlierWill = 40
    /// The next tick of a rebalance, and the next slice of its search for clients.
    case rebalance = 41
    case shed = 42
    /// The next step of a `SourceSurvey`.
    case sourceSurvey = 43
    /// Measures the buffers that tenants hold.
    case memoryReview = 44
    /// Inserts the large retained messages that persistent sessions share.
    case sharedReplays = 45
    /// The next tick of `StreamReaders`.
    case streams = 46
    /// See `ReplicaMemory`.
    case idleMemory
    /// The next query of a `Shortcut`, and the end of an unused invitation.
    case shortcut, invitation
    /// Continues whatever waits for `LargeMemory`, or for a large record.
    case largeRecords
}
