import Admin
import Base
import Policy

/// Runs password hashing and rule parsing on a thread of its own, so that they delay neither other
/// HTTP requests nor the logins of clients. The thread starts with the first job, and serves
/// the tenants of the callers in rotation.
enum SlowWork {
    /// A request has one job at a time, so the queue has room for all requests.
    private static let pool = FairPool(
        BlockingPool(threadCount: 1, queueLimit: AdminLimits.allRequestsMax))

    static func run<Value: Sendable>(
        for caller: Caller, _ job: @escaping @Sendable () throws(Problem) -> Value
    ) async throws(Problem) -> Value {
        let result: Result<Value, Problem> = await withCheckedContinuation { continuation in
            let isQueued = pool.submit(for: [caller.tenant?.text ?? ""]) { isDisplaced in
                continuation.resume(
                    returning: isDisplaced ? .failure(.busy) : Result(catching: job))
            }
            if !isQueued { continuation.resume(returning: .failure(.busy)) }
        }
        return try result.get()
    }
}
