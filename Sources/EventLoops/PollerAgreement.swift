import Base

/// Makes all loops of a group use the same poller.
///
/// Only a loop's own thread can open its ring, and the kernel may have memory for some rings only.
/// So every thread opens its poller, then waits until all have tried. Shared by those threads and
/// the one that starts them.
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

    /// Waits for all threads, and returns the first failure of any.
    func awaitFailure() -> LoopError? {
        for attempt in attempts { attempt.done.wait() }
        return attempts.compactMap(\.failure).first
    }

    /// Whether epoll may stand in for rings that could not be opened.
    var allowsFallback: Bool { kind == .uring && options.poller == .automatic }

    /// Called once on each loop's thread. Nil if the group does not start.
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
