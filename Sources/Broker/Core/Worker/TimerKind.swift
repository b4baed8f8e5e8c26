/// What a timer of a session is for.
enum TimerKind: UInt32 {
    case connect = 1
    case keepAlive = 2
    /// Messages of outboxes are tried again.
    case outbox = 3
    /// The authoriser has not answered in time.
    case access = 4
    /// A look at what memory is left.
    case overload = 5
    /// What a range did not take is tried again.
    case retry = 6
    /// Members of groups say again what they may hold.
    case groupCredit = 7
    /// Publishes that wait for a lease on the routes are refused.
    case routeLease = 8
    /// The bandwidth of a connection may have tokens again, in or out.
    case input = 10
    case output = 11
    /// A client id that another user held is claimed again.
    case claim = 20
    /// The oldest acknowledgement that a clean session delays may have reached its deadline.
    case cleanDelays = 32
    /// The next query about a congested queue, or a deadline.
    case storedDelays = 33
    /// The next query about a group's queue that has messages of this worker's publishers.
    case diversion = 34
    /// Paused clients that owe acknowledgements are read again.
    case readAhead = 35
    /// A QoS 2 publish may have missed the outcome from its outbox.
    case outboxOutcome = 36
}
