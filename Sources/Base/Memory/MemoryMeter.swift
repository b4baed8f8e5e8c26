import CLinux

/// Counts the bytes of the `SharedBlock`s that are charged to one owner, each until it is freed.
///
/// Blocks may outlive the owner and be freed on any thread. The counter therefore includes one byte
/// for the owner, and is freed when it reaches zero.
@usableFromInline
package struct MemoryMeter: BitwiseCopyable {
    @usableFromInline let counter: UnsafeMutablePointer<UInt64>

    /// The owner must call `close`.
    package init() {
        counter = .allocate(capacity: 1)
        counter.initialize(to: 1)
    }

    package var byteCount: Int { Int(apus_atomic_load_relaxed_u64(counter)) - 1 }

    package func close() { subtract(1) }

    @inlinable
    func add(_ bytes: Int) { _ = apus_atomic_add_u64(counter, UInt64(truncatingIfNeeded: bytes)) }

    @usableFromInline
    func subtract(_ bytes: Int) {
        if apus_atomic_sub_u64(counter, UInt64(bytes)) == bytes { counter.deallocate() }
    }
}
