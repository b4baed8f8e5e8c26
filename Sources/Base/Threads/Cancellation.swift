/// Tells queued work on other threads that nobody waits for its result any more.
///
/// Safe to use from any thread. Once cancelled, it stays cancelled.
package final class Cancellation: Sendable {
    private let flag = AtomicCells(count: 1)

    package init() {}

    package var isCancelled: Bool { flag.acquire(0) != 0 }

    package func cancel() { flag.publish(0, 1) }
}
