import Base
import CLinux

/// The poller on which a loop pauses (see `WakeUpLimit`). It has no sockets, so only the log write
/// and `LoopHandle.endPause` wake it.
///
/// Owned by one loop, which opens it with its first interval, and closes it when it shuts down.
/// It is of the same kind as the loop's main poller.
struct PausePoller {
    private let poller: Poller
    /// Whether the loop's write is in flight here, and not on the main poller.
    private(set) var isWriting = false
    /// Whether the main poller has a poll request for this ring.
    private var isWatched = false

    /// Fails if the kernel has no descriptor or memory left.
    init?(_ kind: PollerKind, _ handle: LoopHandle) {
        let opened =
            kind == .uring
            ? UringPoller(entries: 4).map(Poller.uring)
            : (try? EpollPoller(eventsPerTurn: 1)).map(Poller.epoll)
        guard let opened else { return nil }
        guard let descriptor = handle.openPauseDescriptor(), opened.tryWatchWake(descriptor) else {
            opened.close()
            return nil
        }
        poller = opened
    }

    func close() { poller.close() }

    mutating func submit(_ write: DirectWrite, onKernelThread: Bool) {
        guard case .uring(let ring) = poller else { invariantFailed("epoll cannot write a file") }
        ring.submit(write, onKernelThread: onKernelThread)
        isWriting = true
    }

    /// May return early. Call `takeWriteResult` next.
    func wait(_ nanoseconds: Int64) { poller.wait(nanoseconds) }

    /// Consumes all events. Returns the result of the write if that has completed.
    mutating func takeWriteResult() -> Int32? {
        var result: Int32?
        while let event = poller.next() {
            guard case .written(let code) = event else { continue }
            result = code
            isWriting = false
        }
        return result
    }

    /// Lets a write that has outlasted the pause end the loop's sleep on its main poller.
    mutating func beginWatch(on main: Poller) {
        guard !isWatched, case .uring(let main) = main, case .uring(let ring) = poller
        else { return }
        main.watchCompletions(of: ring)
        isWatched = true
    }

    mutating func endWatch() { isWatched = false }
}
