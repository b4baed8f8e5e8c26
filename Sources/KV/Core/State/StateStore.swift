import Base

/// The limits on one scan. The scan ends at whichever limit it reaches first.
package struct ScanLimits: Equatable, Sendable {
    /// Counts keys, values and eight bytes per row. At least one row is returned, however large.
    package var bytesMax: Int
    package var rowsMax: Int
    /// A longer value ends the scan as an `OmittedValue`, if the store can read it in pieces.
    package var valueBytesMax: Int

    package init(bytesMax: Int, rowsMax: Int, valueBytesMax: Int = .max) {
        invariant(bytesMax > 0 && rowsMax > 0, "bad scan limits: \(bytesMax) B, \(rowsMax) rows")
        self.bytesMax = bytesMax
        self.rowsMax = rowsMax
        self.valueBytesMax = valueBytesMax
    }
}

/// Read access to applied state. Call it from any thread except an event loop. A corrupt value is
/// reported as an error and never returned.
package protocol StateView: AnyObject, Sendable {
    /// The values in the order of the keys, nil for each that is absent.
    func get(_ keys: [[UInt8]]) throws(StoreError) -> [[UInt8]?]

    func scan(_ bounds: KeyBounds, _ limits: ScanLimits) throws(StoreError) -> StateRows

    /// The bytes at these offsets of a value that a scan has omitted. The view must not have
    /// changed since.
    func read(_ offsets: Range<Int>, of value: OmittedValue) throws(StoreError) -> [UInt8]
}

/// Receives the changes of one checkpoint.
///
/// Call `put` and `delete` in strictly ascending key order. `deleteRange` may be called at any
/// point. It removes only rows that the store held before, never rows that the same checkpoint
/// puts.
package protocol StateWriter: AnyObject {
    func put(_ key: RawSpan, _ value: RawSpan)
    func delete(_ key: RawSpan)
    func deleteRange(_ bounds: KeyBounds)
}

/// A writer for rows that arrive over time. They take effect atomically in `finish`, or not at all
/// if the writer is released first.
package protocol StateIntake: StateWriter {
    /// Like `put`, for a value that arrives in pieces. Until it is complete, call only `extend`.
    func beginValue(of key: RawSpan, length: Int)
    func extend(by piece: RawSpan)
    /// Adds all rows to the store. They are durable on return.
    func finish() throws(StoreError)
}

/// The applied state of a node's ranges, as ordered keys and values. It changes only by whole
/// checkpoints, so the stored state always equals a committed prefix of each range's log.
///
/// The caller defines the keys, and the applied indexes of ranges are ordinary rows. At startup
/// each applied index is compared with the position through which the log was compacted. If it is
/// lower, the disk has lost a checkpoint and the range is damaged. The store is used from several
/// threads and is closed when its last reference is released.
package protocol StateStore: StateView {
    /// Like `get`, but ends with the value that reaches `bytesMax`.
    func get(_ keys: [[UInt8]], bytesMax: Int) throws(StoreError) -> [[UInt8]?]

    /// Atomically applies all changes that `body` writes. They are durable on return.
    func ingest(_ body: (any StateWriter) -> Void) throws(StoreError)

    /// Like `ingest`, for rows that are not all available yet.
    func beginIntake() throws(StoreError) -> any StateIntake

    /// A point-in-time view of the keys within `bounds`, for sending a range to another node.
    /// Release it soon, because it keeps deleted rows on disk.
    func snapshot(of bounds: KeyBounds) throws(StoreError) -> any StateView

    /// The approximate size in bytes of the rows within `bounds`.
    func approximateSize(of bounds: KeyBounds) -> Int
}

extension StateView {
    package func get(_ key: [UInt8]) throws(StoreError) -> [UInt8]? { try get([key])[0] }
}

extension StateStore {
    /// Removes every key within `bounds`. The removal is durable on return.
    package func deleteRange(_ bounds: KeyBounds) throws(StoreError) {
        try ingest { $0.deleteRange(bounds) }
    }
}
