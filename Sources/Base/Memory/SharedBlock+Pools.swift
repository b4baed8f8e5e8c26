import CLinux

/// A block of `LargeMemory` has two meters, which any holder may change.
///
/// ```
///   | references 4 | count 4 | mark 8 | bytes ... | padding | pool's meter 8 | owner's meter 8 |
/// ```
extension SharedBlock {
    /// Stands in place of the meter, so that `charge` leaves the block alone.
    private static var pooledMark: UInt { 1 }

    private static func trailerOffset(_ count: Int) -> Int { headerSize + (count + 7) & ~7 }

    private var trailer: UnsafeMutablePointer<UInt64> {
        (base + Self.trailerOffset(count)).assumingMemoryBound(to: UInt64.self)
    }

    /// Whether the block is from `LargeMemory`.
    @inline(__always)
    package var isPooled: Bool { base.load(fromByteOffset: 8, as: UInt.self) == Self.pooledMark }

    /// `count` must already have been added to `pool`.
    static func allocate(count: Int, paidIn pool: MemoryMeter) -> SharedBlock {
        let offset = trailerOffset(count)
        let base = UnsafeMutableRawPointer.allocate(byteCount: offset + 16, alignment: 16)
        base.storeBytes(of: 1, as: UInt32.self)
        base.storeBytes(of: UInt32(count), toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: pooledMark, toByteOffset: 8, as: UInt.self)
        base.storeBytes(of: pool.address, toByteOffset: offset, as: UInt64.self)
        base.storeBytes(of: 0, toByteOffset: offset + 8, as: UInt64.self)
        return SharedBlock(base: base)
    }

    func isPaid(in pool: MemoryMeter) -> Bool {
        apus_atomic_load_relaxed_u64(trailer) == pool.address
    }

    /// `count` must already have been added to `pool`.
    func replacePayment(by pool: MemoryMeter) {
        var old = apus_atomic_load_relaxed_u64(trailer)
        while !apus_atomic_exchange_if_u64(trailer, &old, pool.address) {}
        MemoryMeter(address: old)?.subtract(count)
    }

    /// Like `charge`, and also for a pooled block, which other threads may hold.
    package func chargeOwner(to meter: MemoryMeter) {
        guard isPooled else { return charge(to: meter) }
        var none: UInt64 = 0
        if apus_atomic_exchange_if_u64(trailer + 1, &none, meter.address) { meter.add(count) }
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
