import CLinux

/// CRC32C, which detects every single-bit error and nearly all other corruption in stored or
/// transmitted data.
///
/// It is part of the on-disk formats. Do not use it for security or for hash tables.
package enum Checksum {
    /// Computes the checksum, continuing from `before`, the checksum of the preceding bytes.
    package static func crc32c(_ bytes: UnsafeRawBufferPointer, from before: UInt32 = 0) -> UInt32 {
        guard let base = bytes.baseAddress else { return before }
        return apus_crc32c(before, base, bytes.count)
    }

    /// The checksum of two consecutive pieces, from their own. The second has `count` bytes.
    package static func join(_ first: UInt32, _ second: UInt32, count: Int) -> UInt32 {
        apus_crc32c_join(first, second, count)
    }

    package static func crc32c(_ bytes: [UInt8], from before: UInt32 = 0) -> UInt32 {
        bytes.withUnsafeBytes { crc32c($0, from: before) }
    }
}
