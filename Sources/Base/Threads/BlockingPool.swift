import CLinux

/// A small thread pool for blocking work that must not run on a loop: password hashing, name
/// resolution and file I/O.
///
/// At most `threadCount` jobs run at once, and at most `queueLimit` are queued. Further jobs are
/// rejected, and the caller responds with "server busy". Jobs start in submission order. `stop`
/// shuts the pool down: running jobs finish and queued jobs are dropped.
package final class BlockingPool: @unchecked Sendable {
    /// A unit of work. The job is responsible for delivering its own result.
    package typealias Job = @Sendable () -> Void

    package let queueLimit: Int
    private let mutex: UnsafeMutablePointer<pthread_mutex_t>
    private let wake: UnsafeMutablePointer<pthread_cond_t>
    /// Guarded by the mutex, as are all properties below.
    private var waiting: [Job] = []
    private var head = 0
    private var isStopping = false
    private var threads: [pthread_t] = []

    package init(threadCount: Int, queueLimit: Int) {
        invariant(
            threadCount > 0 && queueLimit > 0,
            "invalid pool size: \(threadCount) threads, queue limit \(queueLimit)")
        self.queueLimit = queueLimit
        mutex = .allocate(capacity: 1)
        wake = .allocate(capacity: 1)
        pthread_mutex_init(mutex, nil)
        pthread_cond_init(wake, nil)
        for _ in 0..<threadCount { startThread() }
    }

    deinit {
        pthread_cond_destroy(wake)
        pthread_mutex_destroy(mutex)
        wake.deallocate()
        mutex.deallocate()
    }

    /// Queues a job. Returns false if the queue is full or the pool has stopped, in which case the
    /// job never runs.
    package func submit(_ job: @escaping Job) -> Bool {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        guard !isStopping, waiting.count - head < queueLimit else { return false }
        // The process may have been at its limit of threads so far.
        if threads.isEmpty { startThread() }
        waiting.append(job)
        pthread_cond_signal(wake)
        return true
    }

    /// Puts the calling thread to sleep. Never call this on a loop.
    package static func pause(_ span: Duration) {
        if span > .zero { apus_pause(span.nanoseconds) }
    }

    /// The number of jobs that are waiting for a thread.
    package var waitingCount: Int {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        return waiting.count - head
    }

    /// Drops queued jobs, waits for running jobs and joins the threads. Must not be called from a
    /// job.
    package func stop() {
        pthread_mutex_lock(mutex)
        isStopping = true
        waiting.removeAll()
        head = 0
        let ending = threads
        threads = []
        pthread_cond_broadcast(wake)
        pthread_mutex_unlock(mutex)
        for thread in ending { pthread_join(thread, nil) }
    }

    /// Drops queued jobs and returns without waiting. Each thread exits after its current job.
    package func abandon() {
        pthread_mutex_lock(mutex)
        isStopping = true
        waiting.removeAll()
        head = 0
        for thread in threads { pthread_detach(thread) }
        threads = []
        pthread_cond_broadcast(wake)
        pthread_mutex_unlock(mutex)
    }

    private func startThread() {
        // The thread retains the pool until `stop`, so a pool that is never stopped is never freed.
        let context = Unmanaged.passRetained(self)
        var thread = pthread_t()
        let status = pthread_create(
            &thread, nil,
            { context in
                guard let context else { return nil }
                Unmanaged<BlockingPool>.fromOpaque(context).takeRetainedValue().run()
                return nil
            }, context.toOpaque())
        if status != 0 {
            context.release()
            return
        }
        threads.append(thread)
    }

    private func run() {
        while let job = next() { job() }
    }

    private func next() -> Job? {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while head == waiting.count {
            if isStopping { return nil }
            pthread_cond_wait(wake, mutex)
        }
        let job = waiting[head]
        // Clear the slot, so that the job's captures are freed once it has run, however long the
        // other jobs wait.
        waiting[head] = {}
        head += 1
        if head == waiting.count || head >= 1_024 {
            waiting.removeFirst(head)
            head = 0
        }
        return job
    }
}
