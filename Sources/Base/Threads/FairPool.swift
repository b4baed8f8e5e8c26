/// Divides the threads and the queue of a `BlockingPool` among groups of jobs; see `FairQueue`.
///
/// Safe to use from any thread. The pool holds one entry for each waiting job, so its limit bounds
/// them. Which job an entry runs is decided when it gets a thread.
package final class FairPool: Sendable {
    /// A job is called once, unless the pool stops first. If it is displaced, it is called on the
    /// thread that submits the other job, and must only report that.
    package typealias Job = @Sendable (_ isDisplaced: Bool) -> Void

    private let pool: BlockingPool
    private let queue = Guarded(FairQueue<Job>())

    /// `pool` must get no other jobs.
    package init(_ pool: BlockingPool) { self.pool = pool }

    /// Queues a job. If the queue is full, it takes the place of a job of a larger group. Returns
    /// false if there is none, in which case the job is never called.
    package func submit(for path: [String], _ job: @escaping Job) -> Bool {
        var displaced: Job?
        let isQueued = queue.withLock { queue in
            if !pool.submit({ self.runNext() }) {
                displaced = queue.displace(for: path[...])
                if displaced == nil { return false }
            }
            queue.append(job, to: path[...])
            return true
        }
        displaced?(true)
        return isQueued
    }

    /// Drops the waiting jobs, and waits for the running ones.
    package func stop() {
        pool.stop()
        queue.withLock { $0 = FairQueue() }
    }

    private func runNext() {
        let job = queue.withLock { $0.next() }
        job?(false)
    }
}
