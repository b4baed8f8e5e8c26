/// The acknowledgement of one message, delayed by one or more clean sessions of this worker.
final class DelayedAcknowledgement {
    /// The number of sessions that delay the acknowledgement, plus one until it is sealed.
    private var remaining = 1
    private(set) var end = FanOutEnd.nobody

    func hold() { remaining += 1 }

    /// Ends one session's delay. Returns true if the acknowledgement is now due.
    func release() -> Bool {
        remaining -= 1
        return remaining == 0
    }

    /// Records that no further session will delay it. Returns true if it is now due.
    func seal(_ end: FanOutEnd) -> Bool {
        self.end = end
        return release()
    }
}
