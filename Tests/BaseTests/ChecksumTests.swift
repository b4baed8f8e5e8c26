import Base
import Testing

@Suite("Checksums")
struct ChecksumTests {
    /// Computes CRC32C bit by bit, from its definition.
    private static func naive(_ bytes: [UInt8]) -> UInt32 {
        var sum = UInt32.max
        for byte in bytes {
            sum ^= UInt32(byte)
            for _ in 0..<8 { sum = sum & 1 == 1 ? sum >> 1 ^ 0x82F6_3B78 : sum >> 1 }
        }
        return ~sum
    }

    @Test("CRC32C matches a reference implementation, whole or computed incrementally")
    func crc32c() {
        #expect(Checksum.crc32c(Array("123456789".utf8)) == 0xE306_9283)
        #expect(Checksum.crc32c([]) == 0)
        var random = SeededRandom(seed: 1)
        for count in 0..<100 {
            let bytes = (0..<count).map { _ in UInt8(random.below(256)) }
            let cut = random.below(count + 1)
            let first = Checksum.crc32c(Array(bytes[..<cut]))
            #expect(Checksum.crc32c(bytes) == Self.naive(bytes))
            #expect(Checksum.crc32c(Array(bytes[cut...]), from: first) == Self.naive(bytes))
        }
    }

    @Test("long inputs have the same checksum, also when it is joined from two pieces")
    func longInputs() {
        var random = SeededRandom(seed: 2)
        for count in [65_535, 65_536, 70_001] {
            let bytes = (0..<count).map { _ in UInt8(random.below(256)) }
            let (first, second) = (Checksum.crc32c(Array(bytes[..<5])), Array(bytes[5...]))
            let sums = [
                Checksum.crc32c(bytes), Checksum.crc32c(second, from: first),
                Checksum.join(first, Checksum.crc32c(second), count: second.count),
            ]
            #expect(Set(sums) == [Self.naive(bytes)])
        }
    }
}
