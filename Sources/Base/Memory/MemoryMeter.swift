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

    init?(address: UInt64) {
        guard let counter = UnsafeMutablePointer<UInt64>(bitPattern: UInt(address)) else {
            return nil
        }
        self.counter = counter
    }

    var address: UInt64 { UInt64(UInt(bitPattern: counter)) }

    package var byteCount: Int { Int(apus_atomic_load_relaxed_u64(counter)) - 1 }

    package func close() { subtract(1) }

    @inlinable
    func add(_ bytes: Int) { _ = apus_atomic_add_u64(counter, UInt64(truncatingIfNeeded: bytes)) }

    /// Adds the bytes, unless the count has reached `limit`.
    func add(_ bytes: Int, ifBelow limit: Int) -> Bool {
        var seen = apus_atomic_load_relaxed_u64(counter)
        while seen <= limit {
            let next = seen + UInt64(bytes)
            if apus_atomic_exchange_if_u64(counter, &seen, next) { return true }
        }
        return false
    }

    @usableFromInline
    func subtract(_ bytes: Int) {
        if apus_atomic_sub_u64(counter, UInt64(bytes)) == bytes { counter.deallocate() }
    }
}
