import Base

/// The files of an entry log, by the number of the segment. Owned by the log that writes them.
///
/// Implemented by real files and by the simulator's disk, which loses writes, tears them and flips
/// bits.
package protocol LogDisk: AnyObject {
    /// The segment's path, for error messages.
    func path(of segment: UInt64) -> String

    /// The numbers of the existing segments, in ascending order.
    func segments() throws(StoreError) -> [UInt64]

    /// The contents of a segment. Zeros may follow its last group.
    func read(_ segment: UInt64) throws(StoreError) -> [UInt8]

    /// Creates a segment that begins with `bytes` and is durable on return. Preallocates `reserve`
    /// bytes. Later appends go to this segment.
    func create(
        _ segment: UInt64, beginningWith bytes: [UInt8], reserve: Int
    ) throws(StoreError)

    /// How large the newest segment may become, if the disk had no room for the whole `reserve`.
    var shortSegmentBytes: Int? { get }

    /// Frees what it can if the disk lacks room for a write beyond the segment's reserved size.
    func makeRoom(for bytes: Int)

    /// Appends all parts to the newest segment in one write.
    func append(_ parts: [UnsafeRawBufferPointer]) throws(StoreError)

    /// Fsyncs everything appended so far.
    func sync() throws(StoreError)

    /// Has the effect of `append` and `sync`. Everything before must have been fsynced.
    func appendAndSync(_ parts: [UnsafeRawBufferPointer]) throws(StoreError)

    /// Prepares `appendAndSync` as a write that the caller performs. The next call must be
    /// `finishStaged`. Returns nil, and has no effect, if the disk cannot write the parts this way.
    func stage(_ parts: [UnsafeRawBufferPointer]) -> DirectWrite?

    /// Takes the result of the staged write: the number of bytes written or a negated errno. The
    /// parts are durable on return.
    func finishStaged(_ result: Int32) throws(StoreError)

    /// Removes any zeros after the last group of the newest segment.
    func trim() throws(StoreError)

    /// Truncates a segment to `size`, frees its preallocated space and fsyncs the rest, including
    /// data that an earlier fsync failed to write.
    func truncate(_ segment: UInt64, to size: Int) throws(StoreError)

    func remove(_ segment: UInt64) throws(StoreError)
    /// A length that the log has been synced to, kept apart from the segments. It is written
    /// without a sync, so a power failure may set it back. Nil if it cannot be read.
    var syncedMark: LogMark? { get set }
}

/// The behaviour of a disk without direct writes.
extension LogDisk {
    package func appendAndSync(_ parts: [UnsafeRawBufferPointer]) throws(StoreError) {
        try append(parts)
        try sync()
    }

    package func stage(_ parts: [UnsafeRawBufferPointer]) -> DirectWrite? { nil }

    package func finishStaged(_ result: Int32) throws(StoreError) {
        invariantFailed("no write is staged")
    }

    package func trim() throws(StoreError) {}

    package var shortSegmentBytes: Int? { nil }

    package func makeRoom(for bytes: Int) {}
}
