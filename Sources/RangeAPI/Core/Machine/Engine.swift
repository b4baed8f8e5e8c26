/// The ordered key-value storage in which a host keeps the ranges of one store.
///
/// Owned by one worker and shared by that worker's replicas of the store. Their keys never overlap,
/// so a split moves no data. No call blocks or touches the disk.
package protocol Engine: AnyObject {
    /// Applies the operations in order. The entry that caused them has been committed.
    func apply(_ batch: borrowing WriteBatch)

    /// Looks up a key without reading the disk. A returned value is valid until the engine changes.
    func find(_ key: RawSpan) -> FoundValue

    /// Calls `body` for each pair in key order until it returns false. The engine must not be
    /// changed during the scan.
    func scan(_ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Bool)

    /// The number of stored pairs.
    var count: Int { get }
}

/// The result of `Engine.find`.
package enum FoundValue {
    case value(UnsafeRawBufferPointer)
    /// A value whose tail is a part of a large entry: see `WriteBatch.entry`.
    case joined(head: UnsafeRawBufferPointer, tail: UnsafeRawBufferPointer)
    /// The key has no value, regardless of the underlying store.
    case deleted
    /// The layer has no record of the key. Read it from the underlying store.
    case unknown
}
