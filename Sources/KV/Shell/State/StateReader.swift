import Base

/// Reads applied state for loops, which must not wait: the answer comes later, on another thread,
/// through a closure that hands it on.
///
/// Bounded twice: `threadCount` reads run at once, `queueLimit` wait; what comes then is refused.
package final class StateReader: Sendable {
    private let store: any StateStore
    private let pool: BlockingPool

    package init(_ store: any StateStore, threadCount: Int, queueLimit: Int) {
        self.store = store
        pool = BlockingPool(threadCount: threadCount, queueLimit: queueLimit)
    }

    /// False if too much waits: `onResponse` will not be called.
    package func get(
        _ keys: [[UInt8]], bytesMax: Int = .max,
        _ onResponse: @escaping @Sendable (Result<[[UInt8]?], StoreError>) -> Void
    ) -> Bool {
        pool.submit { [store] in
            onResponse(Result { () throws(StoreError) in try store.get(keys, bytesMax: bytesMax) })
        }
    }

    /// False if too much waits: `onResponse` will not be called.
    package func scan(
        _ bounds: KeyBounds, _ limits: ScanLimits,
        _ onResponse: @escaping @Sendable (Result<StateRows, StoreError>) -> Void
    ) -> Bool {
        pool.submit { [store] in
            onResponse(Result { () throws(StoreError) in try store.scan(bounds, limits) })
        }
    }

    /// Any other work on the store, such as a checkpoint, that must not run on a loop.
    package func run(_ job: @escaping @Sendable (any StateStore) -> Void) -> Bool {
        pool.submit { [store] in job(store) }
    }

    /// Waits for the reads that run; those that wait get no answer.
    package func stop() { pool.stop() }
}
