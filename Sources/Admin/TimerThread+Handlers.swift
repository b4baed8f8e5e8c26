import NodeServices

extension TimerThread {
    /// Ends the waits of request handlers, which may outlive their listener's loop. `AdminServer`
    /// uses it first, from a thread that is not pinned.
    static let handlers = TimerThread(name: "http-timers")
}
