import Base

/// The ordered key-value storage in which a host keeps the ranges of one store.
///
/// Owned by one worker and shared by that worker's replicas of the store. Their keys never overlap,
/// so a split moves no data. No call blocks or touches the disk.
package protocol Engine: AnyObject {
    /// Applies the operations in order. The entry that caused them has been committed.
    func apply(_ batch: borrowing WriteBatch)

    /// Looks up a key without reading the disk. A returned value is valid until the engine changes.
    func find(_ key: RawSpan) -> MemoryEngine.Found

    /// Calls `body` for each pair in key order until it returns false. The engine must not be
    /// changed during the scan.
    func scan(_ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Bool)

    /// The number of stored pairs.
    var count: Int { get }
}

extension Engine {
    /// Like `find`, but returns a copy of the value.
    package func look(_ key: RawSpan) -> MemoryEngine.Lookup {
        switch find(key) {
        case .value(let value): .value([UInt8](value))
        case .deleted: .deleted
        case .unknown: .unknown
        }
    }
}

/// An engine that stores nothing. It is for machines that keep all their state in memory and never
/// read it back, on a node without persistent storage.
///
/// Used for dist, whose trie is then the only copy. A second copy of every route would double the
/// memory for no benefit.
package final class VolatileEngine: Engine {
    package init() {}
    package func apply(_ batch: borrowing WriteBatch) {}
    package func find(_ key: RawSpan) -> MemoryEngine.Found { .deleted }
    package func scan(_ bounds: KeyBounds, _ body: (RawSpan, RawSpan) -> Bool) {}
    package var count: Int { 0 }
}
