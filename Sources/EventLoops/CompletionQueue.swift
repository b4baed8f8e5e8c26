import Base

/// Answers from threads outside the loops on their way to the loop that asked: it is woken, and
/// takes them in its turn.
///
/// A loop that nobody has answered pays one load. Bounded by the questions that a loop has open.
package final class CompletionQueue<Response: Sendable>: Sendable {
    private let waiting: Guarded<[[(token: UInt64, response: Response)]]>
    /// 1 for each loop for which something waits.
    private let flags: AtomicCells
    private let handles: Guarded<[LoopHandle]>

    package init(loops: Int) {
        waiting = Guarded(Array(repeating: [], count: loops))
        flags = AtomicCells(count: loops)
        handles = Guarded([])
    }

    /// The loops' handles, once they run: answers before that wait for the loop's next turn.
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

    /// The same for whoever asks in every turn. The look is apart from the loop over the answers:
    /// a function that names their type has it looked up by the runtime whenever it is called.
    package func take(_ worker: WorkerIndex, _ body: (UInt64, Response) -> Void) {
        if flags.acquire(Int(worker.rawValue)) != 0 { takeAll(worker, body) }
    }

    @inline(never)
    private func takeAll(_ worker: WorkerIndex, _ body: (UInt64, Response) -> Void) {
        for (token, response) in take(worker) { body(token, response) }
    }
}
