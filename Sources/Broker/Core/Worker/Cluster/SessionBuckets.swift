/// The inbox bucket of each session of a worker, so that an owner resync finds the sessions of a
/// range without reading or hashing the others.
///
/// Owned by one worker. A bucket is computed in the first resync that meets its session, so CONNECT
/// pays nothing. Bounded by 8 bytes per cell of the session table. Invariant: an entry is valid
/// only for the session generation that it records.
package struct SessionBuckets {
    private var entries: [(generation: UInt32, bucket: UInt16)] = []

    package init() {}

    /// The bucket of the session in a cell, or nil if it has not been recorded.
    package func bucket(at cell: Int, generation: UInt32) -> UInt16? {
        guard cell < entries.count, entries[cell].generation == generation else { return nil }
        return entries[cell].bucket
    }

    package mutating func record(_ bucket: UInt16, at cell: Int, generation: UInt32) {
        while entries.count <= cell { entries.append((0, 0)) }
        entries[cell] = (generation, bucket)
    }
}
