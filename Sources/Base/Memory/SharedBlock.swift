import CLinux

/// Immutable bytes with a manual reference count, shared by several holders, possibly on different
/// threads.
///
/// ```
///   | references 4 | count 4 | meter 8 | bytes ... |
/// ```
/// The handle is a single word, so it can be stored in arena records and mail without ARC. Code
/// that stores the handle must call `retain`, and must call `release` when it is done. The last
/// release frees the block. The bytes may be written only between `allocate` and the first
/// hand-over.
@usableFromInline
package struct SharedBlock: @unchecked Sendable, BitwiseCopyable {
    @usableFromInline let base: UnsafeMutableRawPointer

    @inlinable static var headerSize: Int { 16 }

    /// Recreates the handle from an address that was sent in mail.
    @inlinable
    package init(address: UInt) {
        base = UnsafeMutableRawPointer(bitPattern: address).unsafelyUnwrapped
    }

    @usableFromInline
    init(base: UnsafeMutableRawPointer) { self.base = base }

    /// Allocates a block of `count` bytes with one reference, owned by the caller. Fill it through
    /// `mutableBytes`.
    @inlinable
    package static func allocate(count: Int) -> SharedBlock {
        let base = UnsafeMutableRawPointer.allocate(byteCount: headerSize &+ count, alignment: 16)
        base.storeBytes(of: 1, as: UInt32.self)
        base.storeBytes(of: UInt32(count), toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: nil, toByteOffset: 8, as: MemoryMeter?.self)
        return SharedBlock(base: base)
    }

    @inlinable
    package static func copy(of bytes: UnsafeRawBufferPointer) -> SharedBlock {
        let block = allocate(count: bytes.count)
        block.mutableBytes.copyMemory(from: bytes)
        return block
    }

    @inlinable
    package var address: UInt { UInt(bitPattern: base) }

    @inlinable
    package var count: Int { Int(base.load(fromByteOffset: 4, as: UInt32.self)) }

    @inlinable
    var meter: MemoryMeter? { base.load(fromByteOffset: 8, as: MemoryMeter?.self) }

    /// Charges the block to `meter` until it is freed, unless it is charged already. No other
    /// thread may hold the block yet, unless it is pooled.
    @inlinable
    package func charge(to meter: MemoryMeter) {
        guard self.meter == nil else { return isPooled ? chargePooled(to: meter) : () }
        base.storeBytes(of: meter, toByteOffset: 8, as: MemoryMeter?.self)
        meter.add(Self.headerSize &+ count)
    }

    @inlinable
    package var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: base + Self.headerSize, count: count)
    }

    /// For filling a new block before it is shared.
    @inlinable
    package var mutableBytes: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: base + Self.headerSize, count: count)
    }

    @inlinable
    package func retain(_ times: UInt32 = 1) {
        _ = apus_atomic_add_u32(counter, times)
    }

    @inlinable
    package func release() {
        let before = apus_atomic_sub_u32(counter, 1)
        invariant(before > 0, "shared block released too many times")
        if before == 1 { free() }
    }

    @usableFromInline @inline(never)
    func free() {
        if isPooled { return freePooled() }
        meter?.subtract(Self.headerSize &+ count)
        base.deallocate()
    }

    /// The current reference count. Another thread that holds the block may change it at any time.
    @usableFromInline
    package var references: Int { Int(apus_atomic_load_u32(counter)) }

    @inlinable
    var counter: UnsafeMutablePointer<UInt32> { base.assumingMemoryBound(to: UInt32.self) }
}
