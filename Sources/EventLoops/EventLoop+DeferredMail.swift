import Base

extension EventLoop {
    /// Keeps other threads from waking the loop before `deadline`. Sockets, timers and a
    /// `WriteRing` still wake it, and every turn handles the mail that has arrived. Nil restores
    /// the wake-ups. A handler that uses this must call it at the end of every turn.
    package func deferMail(until deadline: Instant?) {
        handle.ignoresWakes = deadline != nil
        if let deadline { requestTurn(by: deadline) }
    }
}
