import Base
import Glibc

/// A thread that runs short jobs when they are due. Safe to use from any thread, including a loop.
///
/// Jobs run in the order of their deadlines, and those with equal deadlines in the order of their
/// arrival. The callers bound their number. The thread inherits the CPU affinity of its creator,
/// and lives as long as the process.
package final class TimerThread: @unchecked Sendable {
    /// Must not block, because it would delay all other jobs.
    package typealias Job = @Sendable () -> Void

    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let wake = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    /// Guarded by the mutex, and sorted by deadline.
    private var waiting: [(deadline: Instant, job: Job)] = []

    /// `name` has at most 15 bytes.
    package init(name: String) {
        var attributes = pthread_condattr_t()
        pthread_condattr_init(&attributes)
        pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        pthread_cond_init(wake, &attributes)
        pthread_condattr_destroy(&attributes)
        pthread_mutex_init(mutex, nil)
        let hasStarted = DetachedThread.start(name: name) { [self] in
            while true {
                for job in waitForDueJobs() { job() }
            }
        }
        invariant(hasStarted, "cannot start the thread '\(name)'; raise the limit of processes")
    }

    package func run(after delay: Duration = .zero, _ job: @escaping Job) {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        let deadline = MonotonicClock.now + delay
        let position = waiting.lastIndex { $0.deadline <= deadline }.map { $0 + 1 } ?? 0
        waiting.insert((deadline, job), at: position)
        if position == 0 { pthread_cond_signal(wake) }
    }

    private func waitForDueJobs() -> [Job] {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while true {
            let now = MonotonicClock.now
            let due = waiting.prefix { $0.deadline <= now }.map(\.job)
            waiting.removeFirst(due.count)
            guard due.isEmpty else { return due }
            if var deadline = waiting.first.map({ MonotonicClock.systemTime($0.deadline) }) {
                pthread_cond_timedwait(wake, mutex, &deadline)
            } else {
                pthread_cond_wait(wake, mutex)
            }
        }
    }
}
