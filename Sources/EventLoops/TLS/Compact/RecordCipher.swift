import COpenSSL

/// Encrypts and decrypts single TLS records with OpenSSL's ciphers; see `RecordSuite`.
///
/// Owned by one loop. It has one context for each cipher, which is keyed anew for each record.
package final class RecordCipher {
    /// The content of a decrypted record. Its type is 0 if the record has only padding.
    struct Opened {
        var type: UInt8
        var content: UnsafeRawBufferPointer
    }

    /// Fetched once, because each connection that closes makes its loop create a context again.
    nonisolated(unsafe) private static let algorithms = RecordSuite.Cipher.allCases.map {
        EVP_CIPHER_fetch(nil, $0.name, nil)
    }

    private var contexts = [OpaquePointer?](
        repeating: nil, count: RecordSuite.Cipher.allCases.count)
    /// The nonce (12 bytes), followed by the additional data (at most 13).
    private let scratch = UnsafeMutableRawPointer.allocate(byteCount: 25, alignment: 1)

    package init() {}

    deinit {
        for context in contexts { EVP_CIPHER_CTX_free(context) }
        scratch.deallocate()
    }

    /// Wipes the last key that was used with the suite.
    func wipe(_ suite: RecordSuite) { EVP_CIPHER_CTX_free(contexts[suite.cipher.rawValue].take()) }

    /// Writes a record of `content.count + suite.overhead` bytes. A failed attempt uses up its
    /// sequence number too.
    package func seal(
        _ content: UnsafeRawBufferPointer, type: UInt8, into record: UnsafeMutableRawPointer,
        _ keys: inout TrafficKeys, _ suite: RecordSuite
    ) -> Bool {
        defer { keys.sequence += 1 }
        let bytes = UnsafeMutableRawBufferPointer(
            start: record, count: content.count + suite.overhead)
        let length = UInt16(bytes.count - RecordSuite.headerBytes)
        bytes[0] = suite.isTLS13 ? UInt8(SSL3_RT_APPLICATION_DATA) : type
        bytes[1] = 3
        bytes[2] = 3
        record.storeBytes(of: length.bigEndian, toByteOffset: 3, as: UInt16.self)
        if suite.explicitNonceBytes > 0 {
            let nonce = keys.sequence &+ keys.nonceOffset
            record.storeBytes(
                of: nonce.bigEndian, toByteOffset: RecordSuite.headerBytes, as: UInt64.self)
        }
        UnsafeMutableRawBufferPointer(rebasing: bytes[suite.contentOffset...]).copyMemory(
            from: content)
        if suite.isTLS13 { bytes[suite.contentOffset + content.count] = type }
        return transform(record, bytes.count, keys, suite, encrypts: true)
    }

    /// Decrypts a whole record in place. Returns nil, and leaves garbage, if it is not authentic.
    func open(
        _ record: UnsafeMutableRawBufferPointer, _ keys: inout TrafficKeys, _ suite: RecordSuite
    ) -> Opened? {
        guard record.count >= suite.overhead, let start = record.baseAddress,
            transform(start, record.count, keys, suite, encrypts: false)
        else { return nil }
        keys.sequence += 1
        let plain = record.dropFirst(suite.contentOffset).dropLast(RecordSuite.tagBytes)
        guard suite.isTLS13 else {
            return Opened(type: record[0], content: UnsafeRawBufferPointer(rebasing: plain))
        }
        let end: Int = plain.lastIndex(where: { $0 != 0 }) ?? plain.startIndex
        return Opened(type: plain[end], content: UnsafeRawBufferPointer(rebasing: plain[..<end]))
    }

    private func transform(
        _ record: UnsafeMutableRawPointer, _ count: Int, _ keys: borrowing TrafficKeys,
        _ suite: RecordSuite, encrypts: Bool
    ) -> Bool {
        let body = (record + suite.contentOffset).assumingMemoryBound(to: UInt8.self)
        let bodyCount = count - suite.contentOffset - RecordSuite.tagBytes
        let tag = body + bodyCount
        let tagCount = Int32(RecordSuite.tagBytes)
        let additionalCount = prepare(record, bodyCount, keys, suite)
        let nonce = scratch.assumingMemoryBound(to: UInt8.self)
        var written: Int32 = 0
        var rest: Int32 = 0
        guard let context = contexts[suite.cipher.rawValue] ?? makeContext(suite.cipher),
            EVP_CipherInit_ex2(context, nil, keys.key, nonce, encrypts ? 1 : 0, nil) == 1,
            encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, tagCount, tag) == 1,
            EVP_CipherUpdate(context, nil, &rest, nonce + 12, additionalCount) == 1,
            EVP_CipherUpdate(context, body, &written, body, Int32(bodyCount)) == 1,
            written == bodyCount, EVP_CipherFinal_ex(context, tag, &rest) == 1
        else { return false }
        return !encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, tagCount, tag) == 1
    }

    /// Fills `scratch`, and returns the length of the additional data.
    private func prepare(
        _ record: UnsafeRawPointer, _ bodyCount: Int, _ keys: borrowing TrafficKeys,
        _ suite: RecordSuite
    ) -> Int32 {
        scratch.copyMemory(from: keys.vector, byteCount: 12)
        let counter =
            suite.explicitNonceBytes > 0
            ? record.loadUnaligned(fromByteOffset: RecordSuite.headerBytes, as: UInt64.self)
            : scratch.loadUnaligned(fromByteOffset: 4, as: UInt64.self) ^ keys.sequence.bigEndian
        scratch.storeBytes(of: counter, toByteOffset: 4, as: UInt64.self)
        let additional = scratch + 12
        if suite.isTLS13 {
            additional.copyMemory(from: record, byteCount: RecordSuite.headerBytes)
            return Int32(RecordSuite.headerBytes)
        }
        additional.storeBytes(of: keys.sequence.bigEndian, as: UInt64.self)
        (additional + 8).copyMemory(from: record, byteCount: 3)
        additional.storeBytes(of: UInt16(bodyCount).bigEndian, toByteOffset: 11, as: UInt16.self)
        return 13
    }

    private func makeContext(_ cipher: RecordSuite.Cipher) -> OpaquePointer? {
        guard let context = EVP_CIPHER_CTX_new() else { return nil }
        let algorithm = Self.algorithms[cipher.rawValue]
        guard EVP_CipherInit_ex2(context, algorithm, nil, nil, 1, nil) == 1 else {
            EVP_CIPHER_CTX_free(context)
            return nil
        }
        contexts[cipher.rawValue] = context
        return context
    }
}
