import Base

/// Runs password hashing and rule parsing on a thread of its own, so that they delay neither other
/// HTTP requests nor the logins of clients. The thread starts with the first job.
enum SlowWork {
    /// A request has one job at a time, so the queue has room for all requests.
    private static let pool = BlockingPool(threadCount: 1, queueLimit: AdminLimits.requestsMax)

    static func run<Value: Sendable>(
        _ job: @escaping @Sendable () throws(Problem) -> Value
    ) async throws(Problem) -> Value {
        let result: Result<Value, Problem> = await withCheckedContinuation { continuation in
            let isQueued = pool.submit { continuation.resume(returning: Result(catching: job)) }
            if !isQueued { continuation.resume(returning: .failure(.busy)) }
        }
        return try result.get()
    }
}
