import CLinux

/// A block of `LargeMemory` has two meters, which any holder may change.
///
/// ```
///   | references 4 | count 4 | mark 8 | bytes ... | padding | pool 8 | owner 8 | records 8 |
/// ```
/// `records` counts the `LargeRecord`s that refer to the block. Once it has none and an owner, only
/// clients hold it. It then leaves its pool, so that a client that does not read stalls no other.
extension SharedBlock {
    /// Stands in place of the meter.
    @inlinable static var pooledMark: UInt { 1 }
    private static var trailerSize: Int { 24 }

    private static func trailerOffset(_ count: Int) -> Int { headerSize + (count + 7) & ~7 }

    private var trailer: UnsafeMutablePointer<UInt64> {
        (base + Self.trailerOffset(count)).assumingMemoryBound(to: UInt64.self)
    }

    /// Whether the block is from `LargeMemory`.
    @inlinable
    package var isPooled: Bool { base.load(fromByteOffset: 8, as: UInt.self) == Self.pooledMark }

    /// `count` must already have been added to `pool`.
    static func allocate(count: Int, paidIn pool: MemoryMeter) -> SharedBlock {
        let offset = trailerOffset(count)
        let base = UnsafeMutableRawPointer.allocate(byteCount: offset + trailerSize, alignment: 16)
        base.storeBytes(of: 1, as: UInt32.self)
        base.storeBytes(of: UInt32(count), toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: pooledMark, toByteOffset: 8, as: UInt.self)
        base.storeBytes(of: pool.address, toByteOffset: offset, as: UInt64.self)
        base.storeBytes(of: 0, toByteOffset: offset + 8, as: UInt64.self)
        base.storeBytes(of: 0, toByteOffset: offset + 16, as: UInt64.self)
        return SharedBlock(base: base)
    }

    func addRecord() { if isPooled { _ = apus_atomic_add_u64(trailer + 2, 1) } }

    func removeRecord() {
        guard isPooled, apus_atomic_sub_u64(trailer + 2, 1) == 1,
            apus_atomic_load_relaxed_u64(trailer + 1) != 0
        else { return }
        changePool(to: nil)
    }

    /// Does the work of `charge`. Other threads may hold the block.
    @usableFromInline @inline(never)
    func chargePooled(to meter: MemoryMeter) {
        var none: UInt64 = 0
        guard apus_atomic_exchange_if_u64(trailer + 1, &none, meter.address) else { return }
        meter.add(count)
        // Counting orders this after the last record's removal, or that after the new owner.
        addRecord()
        removeRecord()
    }

    func isInPool(besides meter: MemoryMeter) -> Bool {
        isPooled && ![0, meter.address].contains(apus_atomic_load_relaxed_u64(trailer))
    }

    /// `count` must already have been added to `meter`. Nil takes the block out of its pool.
    func changePool(to meter: MemoryMeter?) {
        var pool = apus_atomic_load_relaxed_u64(trailer)
        while !apus_atomic_exchange_if_u64(trailer, &pool, meter?.address ?? 0) {}
        MemoryMeter(address: pool)?.subtract(count)
    }

    /// The memory is free before a waiting caller can take its place.
    @inline(never)
    func freePooled() {
        let (size, pool, owner) = (count, trailer[0], trailer[1])
        base.deallocate()
        MemoryMeter(address: pool)?.subtract(size)
        MemoryMeter(address: owner)?.subtract(size)
    }
}
