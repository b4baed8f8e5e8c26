import Base

/// Makes all loops of a group use the same poller.
///
/// A ring can only be opened by its loop's own thread, and the kernel may have enough memory for
/// only some of the rings. Each thread therefore opens its poller and then waits until all threads
/// have tried. Shared by the loop threads and the thread that starts them.
final class PollerAgreement: Sendable {
    /// One loop's attempt to open its poller.
    private final class Attempt: @unchecked Sendable {
        // Safe to share: written by its loop before the latch opens, and read after that.
        var failure: LoopError?
        let done = Latch()
    }

    private let kind: PollerKind
    private let options: LoopOptions
    private let attempts: [Attempt]

    init(_ kind: PollerKind, _ options: LoopOptions) {
        self.kind = kind
        self.options = options
        attempts = (0..<options.loops).map { _ in Attempt() }
    }

    /// Waits until every thread has tried to open its poller, and returns the first failure.
    func awaitFailure() -> LoopError? {
        for attempt in attempts { attempt.done.wait() }
        return attempts.compactMap(\.failure).first
    }

    /// Whether the loops may fall back to epoll if a ring cannot be opened.
    var allowsFallback: Bool { kind == .uring && options.poller == .automatic }

    /// Opens the poller. Called once on each loop's thread. Returns nil if the group fails to
    /// start.
    func open(for worker: WorkerIndex) -> Poller? {
        let attempt = attempts[Int(worker.rawValue)]
        var poller: Poller?
        do { poller = try Poller(kind, options) } catch { attempt.failure = error }
        attempt.done.open()
        if awaitFailure() == nil { return poller }
        poller?.close()
        guard allowsFallback else { return nil }
        guard let epoll = try? Poller(.epoll, options) else {
            invariantFailed("neither io_uring nor epoll can be opened")
        }
        return epoll
    }
}
