/// The keyed hash for in-memory tables. It uses 128-bit multiply folding over eight-byte words.
///
/// The key is random (supplied by the simulator in tests), so an attacker cannot choose colliding
/// topics or client ids. These hashes are never stored. Stored data uses `BucketHash`.
@usableFromInline
package struct TableHash: Sendable {
    /// Two secret words. They are odd, so that multiplication loses no information.
    @usableFromInline let key: (UInt64, UInt64)

    @usableFromInline
    package init(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        key = (random.next() | 1, random.next() | 1)
    }

    @inlinable
    package func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        hash(bytes, salt: 0)
    }

    /// `salt` separates key spaces that share a table, for instance tenants.
    @inlinable @inline(__always)
    package func hash(_ bytes: UnsafeRawBufferPointer, salt: UInt64) -> UInt64 {
        let count = bytes.count
        var state = key.0 ^ salt &* 0x9E37_79B9_7F4A_7C15
        var offset = 0
        while offset &+ 16 <= count {
            state = fold(
                load(bytes, offset) ^ key.1, load(bytes, offset &+ 8) ^ state)
            offset &+= 16
        }
        var low: UInt64 = 0
        var high: UInt64 = 0
        if offset &+ 8 <= count {
            low = load(bytes, offset)
            high = count > offset &+ 8 ? overlappingTail(bytes) : 0
        } else if offset < count {
            low = tail(bytes, from: offset)
        }
        state = fold(low ^ key.1, high ^ state)
        return fold(state ^ key.0, UInt64(truncatingIfNeeded: count) ^ key.1)
    }

    @inlinable
    package func hash(_ value: UInt64) -> UInt64 {
        fold(value ^ key.0, key.1)
    }

    /// The hash that `Set` and `Dictionary` ask for with `_rawHashValue`, for an ID that no client
    /// chooses. Their own takes over 200 instructions.
    @inlinable
    package static func bucket(of id: UInt64, seed: Int) -> Int {
        let product = (id ^ UInt64(truncatingIfNeeded: seed))
            .multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return Int(truncatingIfNeeded: product.high ^ product.low)
    }

    @inlinable @inline(__always)
    func load(_ bytes: UnsafeRawBufferPointer, _ offset: Int) -> UInt64 {
        bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
    }

    /// The same as `tail` in one load, for more than eight bytes that end in a partial word.
    @inlinable @inline(__always)
    func overlappingTail(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        let unused = UInt64(truncatingIfNeeded: 8 &- (bytes.count & 7))
        return UInt64(littleEndian: load(bytes, bytes.count &- 8)) &>> (8 &* unused)
    }

    /// The last one to seven bytes.
    @inlinable
    func tail(_ bytes: UnsafeRawBufferPointer, from start: Int) -> UInt64 {
        var word: UInt64 = 0
        var offset = bytes.count
        while offset > start {
            offset &-= 1
            word = (word &<< 8) | UInt64(bytes[offset])
        }
        return word
    }

    @inlinable @inline(__always)
    func fold(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let product = left.multipliedFullWidth(by: right)
        return product.high ^ product.low
    }
}
