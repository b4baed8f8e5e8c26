import Base
import Testing

@Suite("Authenticated encryption")
struct AuthenticatedCipherTests {
    private static func seal(
        _ cipher: AuthenticatedCipher, _ plain: [UInt8], number: UInt64 = 1, bound: [UInt8] = []
    ) -> [UInt8] {
        var writer = ByteWriter()
        plain.withRawSpan { plain in
            bound.withRawSpan { cipher.seal(plain, number: number, bound: $0, into: &writer) }
        }
        return writer.array
    }

    private static func open(
        _ cipher: AuthenticatedCipher, _ sealed: [UInt8], number: UInt64 = 1, bound: [UInt8] = []
    ) -> [UInt8]? {
        sealed.withRawSpan { sealed in
            bound.withRawSpan { cipher.open(sealed, number: number, bound: $0) }
        }
    }

    /// Test cases 13 and 14 of the GCM specification (McGrew, Viega).
    @Test("AES-256-GCM gives the published vectors")
    func vectors() {
        let cipher = AuthenticatedCipher(key: [UInt8](repeating: 0, count: 32))
        #expect(
            hex(Self.seal(cipher, [], number: 0)) == "530f8afbc74536b9a963b4f1c4cb738b")
        #expect(
            hex(Self.seal(cipher, [UInt8](repeating: 0, count: 16), number: 0))
                == "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919")
    }

    @Test(
        "ciphertext decrypts, and any change to it or to its parameters makes decryption fail",
        arguments: [0, 1, 15, 16, 1_000])
    func changes(count: Int) {
        let cipher = AuthenticatedCipher(key: [UInt8](0..<32))
        let plain = (0..<count).map { UInt8(truncatingIfNeeded: $0) }
        let sealed = Self.seal(cipher, plain, bound: [1, 2])
        #expect(sealed.count == count + AuthenticatedCipher.tagByteCount)
        #expect(Self.open(cipher, sealed, bound: [1, 2]) == plain)
        for index in sealed.indices {
            var changed = sealed
            changed[index] ^= 1 << UInt8(index % 8)
            #expect(Self.open(cipher, changed, bound: [1, 2]) == nil)
        }
        #expect(Self.open(cipher, sealed, number: 2, bound: [1, 2]) == nil)
        #expect(Self.open(cipher, sealed, bound: [1, 3]) == nil)
        #expect(Self.open(cipher, sealed, bound: []) == nil)
        #expect(Self.open(cipher, Array(sealed.dropLast()), bound: [1, 2]) == nil)
        #expect(Self.open(cipher, [], bound: [1, 2]) == nil)
        let other = AuthenticatedCipher(key: [UInt8](1...32))
        #expect(Self.open(other, sealed, bound: [1, 2]) == nil)
        // A failed decryption does not affect later calls.
        #expect(Self.open(cipher, sealed, bound: [1, 2]) == plain)
    }

    private func hex(_ bytes: [UInt8]) -> String {
        bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }
}
