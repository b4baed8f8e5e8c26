import Base
import KV

/// The proposals and queries that a worker has sent to ranges, and the work that it will retry.
///
/// Owned by one worker. The token that `RangeClient` carries for a request is the index of its
/// `Operation` here. Bounded by `WorkerLimits.operationsMax` and `WorkerLimits.retriesMax`;
/// `WorkerServices.retryLater` says what may exceed the second limit.
struct PendingOperations: ~Copyable {
    private var slab = Slab<Operation>()
    /// The indexes of the `rare` operations. A slab does not release its elements by itself.
    private var closures: Set<Int32> = []
    /// The operations in `JoinedRoutes`, less the one place that each of those has in the slab.
    private var joinedCount = 0
    private var retries = DelayedList<RetriedWork>(delay: WorkerLimits.retryAfter, kind: .retry)
    /// Inserts that `RangeClient` has refused. They fail once their fan-out has counted its legs.
    var refusedInserts: [InsertTask] = []

    // MARK: Requests in flight

    var count: Int { slab.count &+ joinedCount }
    var byteCount: Int { slab.byteCount }

    /// Returns the token for a new request, or nil if too many are in flight.
    @inline(__always)
    mutating func open(_ operation: consuming Operation) -> UInt64? {
        guard count < WorkerLimits.operationsMax else { return nil }
        let index = slab.insert(operation)
        if case .rare = slab[pointer: index].pointee { closures.insert(index) }
        return UInt64(index)
    }

    /// Forgets a request that `RangeClient` has refused.
    mutating func cancel(_ token: UInt64) { _ = remove(Self.index(token)) }

    /// Returns the operation of a result. A query to several ranges stays open until its last one.
    @inline(__always)
    mutating func take(for completion: Completion) -> Operation {
        let index = Self.index(completion.token)
        return completion.outstanding == 0 ? remove(index) : slab[pointer: index].pointee
    }

    @inline(__always)
    private mutating func remove(_ index: Int32) -> Operation {
        if case .rare = slab[pointer: index].pointee { closures.remove(index) }
        if joinedCount > 0 { forgetJoined(at: index) }
        return slab.remove(index)
    }

    /// Called when the worker stops. A waiting closure holds its layer, which holds the closure.
    mutating func releaseClosures() {
        for index in exchange(&closures, with: []) { slab.remove(index) }
        retries = DelayedList(delay: WorkerLimits.retryAfter, kind: .retry)
    }

    private static func index(_ token: UInt64) -> Int32 { Int32(truncatingIfNeeded: token) }

    // MARK: Route changes that share a command

    /// Adds a route change to the command of `token`, if they belong together. Returns the number
    /// of changes that the command then has.
    mutating func join(route change: Operation, to token: UInt64) -> Int? {
        guard count < WorkerLimits.operationsMax else { return nil }
        let last = operation(token)
        if case .joinedRoutes(let joined) = last {
            guard joined.admits(change) else { return nil }
            joined.append(change)
            joinedCount += 1
            return joined.operations.count
        }
        guard last.sharesRouteCommand(with: change) else { return nil }
        replace(token, with: .joinedRoutes(JoinedRoutes([last, change])))
        joinedCount += 1
        return 2
    }

    /// Gives each part of a divided command the operations at its positions, and returns the
    /// parts' tokens. The first part keeps `token`.
    mutating func divideRoutes(of token: UInt64, into parts: [[Int]]) -> [UInt64] {
        guard case .joinedRoutes(let whole) = operation(token) else {
            invariantFailed("a command with several route changes has one operation")
        }
        joinedCount -= parts.count - 1
        replace(token, with: .joinedRoutes(whole.chosen(parts[0])))
        return [token] + parts.dropFirst().map { openPart(.joinedRoutes(whole.chosen($0))) }
    }

    @inline(never)
    private mutating func forgetJoined(at index: Int32) {
        guard case .joinedRoutes(let joined) = slab[pointer: index].pointee else { return }
        joinedCount -= joined.operations.count - 1
    }

    // MARK: Commands that a range split divides

    func operation(_ token: UInt64) -> Operation { slab[pointer: Self.index(token)].pointee }

    mutating func replace(_ token: UInt64, with operation: Operation) {
        slab[pointer: Self.index(token)].pointee = operation
    }

    /// Opens a further part of a command that was accepted before, so the limit does not apply.
    mutating func openPart(_ operation: Operation) -> UInt64 { UInt64(slab.insert(operation)) }

    // MARK: Retries

    /// Changes whenever a retry is scheduled or becomes due.
    private(set) var retrySerial: UInt64 = 0

    /// Whether work that can be skipped may be retried. The second half of the limit is reserved
    /// for messages and wills.
    var hasRoomForOptionalRetry: Bool { retries.count < WorkerLimits.retriesMax / 2 }

    var hasRoomForRetry: Bool { retries.count < WorkerLimits.retriesMax }

    mutating func retryLater(_ work: RetriedWork, _ timers: inout TimerWheel, now: Instant) {
        retrySerial &+= 1
        retries.append(work, &timers, now: now)
    }

    mutating func takeRetries(_ timers: inout TimerWheel, now: Instant) -> ArraySlice<RetriedWork> {
        retrySerial &+= 1
        return retries.takeDue(&timers, now: now)
    }
}
