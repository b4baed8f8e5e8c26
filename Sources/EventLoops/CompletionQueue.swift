import Base

/// Passes results from non-loop threads back to the loop that made the request. The loop is woken
/// and collects the results in its next turn.
///
/// Checking an empty queue costs one atomic load. The queue is bounded by the number of requests
/// that a loop has in flight.
@usableFromInline
package final class CompletionQueue<Response: Sendable>: Sendable {
    private let waiting: Guarded<[[(token: UInt64, response: Response)]]>
    /// One flag per loop: 1 if results are waiting for that loop.
    @usableFromInline let flags: AtomicCells
    private let handles: Guarded<[LoopHandle]>

    package init(loops: Int) {
        waiting = Guarded(Array(repeating: [], count: loops))
        flags = AtomicCells(count: loops)
        handles = Guarded([])
    }

    /// Sets the loops' handles once the loops are running. Results that were queued earlier are
    /// collected in each loop's next turn.
    package func connect(_ loops: [LoopHandle]) {
        handles.withLock { $0 = loops }
        for loop in loops { _ = loop.post([]) }
    }

    package func put(_ response: Response, worker: WorkerIndex, token: UInt64) {
        let index = Int(worker.rawValue)
        waiting.withLock { waiting in
            waiting[index].append((token, response))
            flags.publish(index, 1)
        }
        let handle = handles.withLock { handles in
            handles.first { $0.worker == worker }
        }
        _ = handle?.post([])
    }

    /// Inlined, so that a loop that asks in every turn does not retain the queue.
    @inlinable
    package func hasResults(for worker: WorkerIndex) -> Bool {
        flags.acquire(Int(worker.rawValue)) != 0
    }

    package func take(_ worker: WorkerIndex) -> [(token: UInt64, response: Response)] {
        let index = Int(worker.rawValue)
        guard flags.acquire(index) != 0 else { return [] }
        return waiting.withLock { waiting in
            let mine = waiting[index]
            waiting[index] = []
            flags.publish(index, 0)
            return mine
        }
    }

    /// A variant of `take` for callers that poll in every turn. The flag check is kept separate
    /// from the iteration over the results, because a function that names the generic result type
    /// makes the runtime look that type up on every call.
    package func take(_ worker: WorkerIndex, _ body: (UInt64, Response) -> Void) {
        if hasResults(for: worker) { takeAll(worker, body) }
    }

    @inline(never)
    private func takeAll(_ worker: WorkerIndex, _ body: (UInt64, Response) -> Void) {
        for (token, response) in take(worker) { body(token, response) }
    }
}
