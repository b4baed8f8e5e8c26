import Base

/// The rules that the keys of all stores share.
///
/// ```
///   key    =  part part ...
///   bucket =  u16, big-endian: the upper bits of a hash over (tenant, id); spreads load, so
///             that a new cluster can be split evenly from the start
///   area   =  u8: the type of what follows; see the stores' sections of Sources/FORMATS.md
///   string =  bytes, 00 written as 01 01 and 01 as 01 02, then 00
///   number =  u8 ... u64, big-endian
/// ```
/// No encoded string is a prefix of another, and strings sort by their bytes, so tuples sort part
/// by part. MQTT strings contain no 00 and hardly ever 01, so they usually take one byte more than
/// their length.
///
/// Inbox and retain keys begin with the bucket. Dist keys begin with an area byte, followed by the
/// bucket in the exact area. System keys begin with an area byte.
package enum KeySchema {
    /// First byte of a dist key: exact filters, found by one look-up, spread by bucket.
    package static let distExactArea: UInt8 = 1
    /// First byte of a dist key: filters with wildcards, in order of tenant and levels.
    package static let distWildcardArea: UInt8 = 2

    /// Whether a string contains a byte that must be escaped. Checks eight bytes at a time, since
    /// few strings do.
    static func mustEscape(_ bytes: UnsafeRawBufferPointer) -> Bool {
        let (ones, highs) = (0x0101_0101_0101_0101 as UInt64, 0x8080_8080_8080_8080 as UInt64)
        var position = 0
        var found: UInt64 = 0
        while position &+ 8 <= bytes.count {
            // Masking turns bytes 0 and 1 into 0. Subtracting 1 from a zero byte sets its highest
            // bit.
            let word = bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self) & ~ones
            found |= (word &- ones) & ~word & highs
            position &+= 8
        }
        while position < bytes.count {
            if bytes[position] <= 1 { return true }
            position &+= 1
        }
        return found != 0
    }

    /// The bucket of an id (client id, filter, topic, group) of a tenant. Part of the format.
    package static func bucket(
        tenant: UnsafeRawBufferPointer, id: UnsafeRawBufferPointer
    ) -> UInt16 {
        let mixed = BucketHash.hash(tenant) &* 0x9E37_79B1_85EB_CA87 ^ BucketHash.hash(id)
        return UInt16(truncatingIfNeeded: mixed &>> 48)
    }

    package static func bucket(tenant: RawSpan, id: RawSpan) -> UInt16 {
        tenant.withUnsafeBytes { first in
            id.withUnsafeBytes { bucket(tenant: first, id: $0) }
        }
    }

    package static func bucket(tenant: [UInt8], id: [UInt8]) -> UInt16 {
        tenant.withUnsafeBytes { first in
            id.withUnsafeBytes { bucket(tenant: first, id: $0) }
        }
    }
}

extension ByteWriter {
    /// Appends a string as a key part, escaped and terminated so that the sort order is preserved.
    package mutating func append(keyString bytes: RawSpan) {
        bytes.withUnsafeBytes { append(keyString: $0) }
    }

    package mutating func append(keyString bytes: [UInt8]) {
        bytes.withUnsafeBytes { append(keyString: $0) }
    }

    package mutating func append(keyString bytes: UnsafeRawBufferPointer) {
        reserve(bytes.count &+ 1)
        var clean = 0
        if !KeySchema.mustEscape(bytes) {
            append(bytes)
            return append(0)
        }
        for position in 0..<bytes.count where bytes[position] <= 1 {
            append(UnsafeRawBufferPointer(rebasing: bytes[clean..<position]))
            append(1)
            append(bytes[position] &+ 1)
            clean = position &+ 1
        }
        append(UnsafeRawBufferPointer(rebasing: bytes[clean...]))
        append(0)
    }
}

extension ByteReader {
    /// Reads a string part of a key back.
    package mutating func readKeyString(_ bytes: RawSpan) throws(ByteShortage) -> [UInt8] {
        var string: [UInt8] = []
        while true {
            // Escaped bytes are rare, so copy everything up to the next one in a single step.
            let clean = bytes.withUnsafeBytes { all in
                let rest = UnsafeRawBufferPointer(rebasing: all[offset..<end])
                let clean = rest.prefix { $0 > 1 }
                if string.isEmpty { string = [UInt8](clean) } else { string += clean }
                return clean.count
            }
            offset += clean
            if try readUInt8(bytes) == 0 { return string }
            let escaped = try readUInt8(bytes)
            guard escaped == 1 || escaped == 2 else { throw ByteShortage() }
            string.append(escaped - 1)
        }
    }

    /// Skips a string part of a key. The returned range holds the escaped bytes without the
    /// terminator.
    package mutating func skipKeyString(_ bytes: RawSpan) throws(ByteShortage) -> ByteRange {
        let start = offset
        while try readUInt8(bytes) != 0 {}
        return ByteRange(offset: start, count: offset &- start &- 1)
    }
}
