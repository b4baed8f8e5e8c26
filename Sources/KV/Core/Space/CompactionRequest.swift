/// Asks the state store to rewrite some rows, so that the deleted ones leave the disk.
package struct CompactionRequest: Equatable, Sendable {
    /// In the keys of the state store.
    package var bounds: KeyBounds
    /// An estimate of the bytes that remain.
    package var liveBytes: UInt64
    /// The store ignores the request if the rows take less space than this.
    package var diskBytesMin: UInt64

    package init(bounds: KeyBounds, liveBytes: UInt64, diskBytesMin: UInt64 = 256 << 10) {
        self.bounds = bounds
        self.liveBytes = liveBytes
        self.diskBytesMin = diskBytesMin
    }
}
