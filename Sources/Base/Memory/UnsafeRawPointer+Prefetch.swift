import CLinux

extension UnsafeRawPointer {
    @inlinable static var cacheLineBytes: Int { 64 }

    /// Asks the processor to load these bytes into its cache. It does not wait, and cannot fault.
    @inlinable @inline(__always)
    package func prefetch(byteCount: Int) {
        for offset in stride(from: 0, to: byteCount, by: Self.cacheLineBytes) {
            apus_prefetch(self + offset)
        }
        apus_prefetch(self + (byteCount &- 1))
    }
}
