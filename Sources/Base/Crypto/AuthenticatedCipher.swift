import COpenSSL

/// AES-256-GCM with one key. Without the key, the data can be neither read nor modified
/// undetectably.
///
/// An instance is used by one thread. The caller must never encrypt twice with the same `number`
/// (the nonce), because that compromises the key. Each sender therefore has its own key and uses a
/// counter.
package final class AuthenticatedCipher {
    package static let keyByteCount = 32
    /// The size of the authentication tag that encryption adds.
    package static let tagByteCount = 16
    private static let nonceByteCount = 12

    private let sealing: OpaquePointer
    private let opening: OpaquePointer

    package init(key: [UInt8]) {
        invariant(key.count == Self.keyByteCount, "invalid AES key size \(key.count)")
        guard let sealing = EVP_CIPHER_CTX_new(), let opening = EVP_CIPHER_CTX_new(),
            EVP_EncryptInit_ex(sealing, EVP_aes_256_gcm(), nil, key, nil) == 1,
            EVP_DecryptInit_ex(opening, EVP_aes_256_gcm(), nil, key, nil) == 1
        else { invariantFailed("OpenSSL does not support AES-256-GCM") }
        self.sealing = sealing
        self.opening = opening
    }

    deinit {
        EVP_CIPHER_CTX_free(sealing)
        EVP_CIPHER_CTX_free(opening)
    }

    /// Appends the ciphertext of `plain` and its tag. `bound` is associated data: it is not
    /// encrypted, but decryption must supply the same bytes.
    package func seal(
        _ plain: RawSpan, number: UInt64, bound: RawSpan, into writer: inout ByteWriter
    ) {
        let count = plain.byteCount
        writer.append(count: count + Self.tagByteCount) { target in
            var written: Int32 = 0
            var isSealed = Self.withNonce(number) {
                EVP_EncryptInit_ex(sealing, nil, nil, nil, $0) == 1
            }
            isSealed = isSealed && bind(bound, EVP_EncryptUpdate, sealing)
            let output = target.assumingMemoryBound(to: UInt8.self)
            isSealed =
                isSealed
                && plain.withUnsafeBytes {
                    $0.isEmpty
                        || EVP_EncryptUpdate(
                            sealing, output, &written, $0.bindMemory(to: UInt8.self).baseAddress,
                            Int32(count)) == 1
                }
            isSealed = isSealed && EVP_EncryptFinal_ex(sealing, output + count, &written) == 1
            isSealed =
                isSealed
                && EVP_CIPHER_CTX_ctrl(
                    sealing, EVP_CTRL_AEAD_GET_TAG, Int32(Self.tagByteCount), output + count) == 1
            invariant(isSealed, "OpenSSL failed to encrypt \(count) bytes")
        }
    }

    /// Decrypts the output of `seal`. Returns nil if authentication fails.
    package func open(_ sealed: RawSpan, number: UInt64, bound: RawSpan) -> [UInt8]? {
        let count = sealed.byteCount - Self.tagByteCount
        guard count >= 0 else { return nil }
        var tag = sealed.array(ByteRange(offset: count, count: Self.tagByteCount))
        let isReady = Self.withNonce(number) {
            EVP_DecryptInit_ex(opening, nil, nil, nil, $0) == 1
        }
        guard isReady, bind(bound, EVP_DecryptUpdate, opening) else { return nil }
        var isGenuine = false
        let plain = [UInt8](unsafeUninitializedCapacity: count + 1) { output, initialized in
            var written: Int32 = 0
            let isDone = sealed.withUnsafeBytes {
                count == 0
                    || EVP_DecryptUpdate(
                        opening, output.baseAddress, &written,
                        $0.bindMemory(to: UInt8.self).baseAddress, Int32(count)) == 1
            }
            isGenuine =
                isDone
                && EVP_CIPHER_CTX_ctrl(
                    opening, EVP_CTRL_AEAD_SET_TAG, Int32(Self.tagByteCount), &tag) == 1
                && EVP_DecryptFinal_ex(opening, output.baseAddress, &written) == 1
            initialized = isGenuine ? count : 0
        }
        if !isGenuine { ERR_clear_error() }
        return isGenuine ? plain : nil
    }

    private typealias Update = (
        OpaquePointer?, UnsafeMutablePointer<UInt8>?, UnsafeMutablePointer<Int32>?,
        UnsafePointer<UInt8>?, Int32
    ) -> Int32

    private func bind(_ bound: RawSpan, _ update: Update, _ context: OpaquePointer) -> Bool {
        var count: Int32 = 0
        return bound.withUnsafeBytes {
            $0.isEmpty
                || update(
                    context, nil, &count, $0.bindMemory(to: UInt8.self).baseAddress,
                    Int32($0.count)) == 1
        }
    }

    private static func withNonce(_ number: UInt64, _ body: (UnsafePointer<UInt8>) -> Bool) -> Bool
    {
        withUnsafeTemporaryAllocation(byteCount: nonceByteCount, alignment: 8) { nonce in
            nonce.initializeMemory(as: UInt8.self, repeating: 0)
            nonce.storeBytes(of: number.bigEndian, toByteOffset: 4, as: UInt64.self)
            return nonce.withMemoryRebound(to: UInt8.self) {
                body($0.baseAddress.unsafelyUnwrapped)
            }
        }
    }
}
