import Base
import EventLoops

/// A thread that runs short jobs when they are due. Safe to use from any thread, including a loop.
///
/// Jobs run in the order of their deadlines, at most about a millisecond late. The callers bound
/// their number. A new job wakes the thread only if it would sleep too long, so a timeout that is
/// cancelled in time costs no system call. The thread inherits the CPU affinity of its creator,
/// and lives as long as the process.
package final class TimerThread: Sendable {
    /// Must not block, because it would delay all other jobs.
    package typealias Job = @Sendable () -> Void

    /// Identifies a job until it has run.
    package struct Timer: Sendable {
        fileprivate let id: TimerID
        fileprivate let token: UInt64
    }

    /// Used only under the lock of `state`.
    private final class Schedule {
        var immediate: [Job] = []
        var wheel = TimerWheel(now: Clocks.boot)
        var jobs: [UInt64: Job] = [:]
        var lastToken: UInt64 = 0
        /// When the thread will next look at the wheel.
        var wakeTime = Instant.distantFuture
    }

    private let state = Guarded(Schedule())
    private let wakeup = SystemWakeup()

    /// `name` has at most 15 bytes.
    package init(name: String) {
        guard DetachedThread.start(name: name, { self.runJobs() }) else {
            exitProcess(because: "cannot start the thread '\(name)'; raise the limit of processes")
        }
    }

    /// Runs a job as soon as possible, after those that were passed here before.
    package func run(_ job: @escaping Job) {
        state.withLock { $0.immediate.append(job) }
        wakeup.signal()
    }

    @discardableResult
    package func run(at deadline: Instant, _ job: @escaping Job) -> Timer {
        let (timer, isEarliest) = state.withLock { schedule in
            schedule.lastToken += 1
            let token = schedule.lastToken
            schedule.jobs[token] = job
            let timer = Timer(id: schedule.wheel.schedule(at: deadline, token: token), token: token)
            let isEarliest = deadline < schedule.wakeTime
            if isEarliest { schedule.wakeTime = deadline }
            return (timer, isEarliest)
        }
        if isEarliest { wakeup.signal() }
        return timer
    }

    /// Does nothing if the job has begun.
    package func cancel(_ timer: Timer) {
        // The job is released outside the lock.
        _ = state.withLock { schedule in
            schedule.wheel.cancel(timer.id)
            return schedule.jobs.removeValue(forKey: timer.token)
        }
    }

    private func runJobs() {
        while true {
            let signals = wakeup.count
            let (jobs, wakeTime) = takeDueJobs()
            for job in jobs { job() }
            wakeup.wait(after: signals, until: wakeTime, orInput: nil)
        }
    }

    private func takeDueJobs() -> (jobs: [Job], wakeTime: Instant) {
        state.withLock { schedule in
            let now = Clocks.boot
            var jobs = exchange(&schedule.immediate, with: [])
            schedule.wheel.advance(to: now)
            while let due = schedule.wheel.popDue() {
                if let job = schedule.jobs.removeValue(forKey: due.token) { jobs.append(job) }
            }
            // A job that was cancelled keeps its wake-up, so that later ones need no signal.
            let promised = now < schedule.wakeTime ? schedule.wakeTime : .distantFuture
            schedule.wakeTime = min(promised, schedule.wheel.nextDeadline)
            return (jobs, schedule.wakeTime)
        }
    }
}
