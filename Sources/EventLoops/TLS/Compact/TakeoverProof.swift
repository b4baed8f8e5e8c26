import COpenSSL

/// Derives a connection's keys beside OpenSSL, and proves them before a `CompactSession` uses them.
///
/// OpenSSL does not reveal its sequence numbers, and a wrong one would repeat a nonce. The proof is
/// that the derived keys open the last record of each direction, and that both hold data:
/// ```
///   handshake -> OpenSSL reads CONNECT -> OpenSSL writes CONNACK -> takeover
///   secrets      `proveInput`             `takeOver`
/// ```
/// Owned by a session of a `TLSEngine`, which discards it at the first failure.
package final class TakeoverProof {
    private static let sessionIndex = CRYPTO_get_ex_new_index(
        CRYPTO_EX_INDEX_SSL, 0, nil, nil, nil, nil)
    /// The number of records, such as those of tickets, that may precede the server's first data.
    private static var earlierRecordsMax: UInt64 { 64 }

    package var client = TrafficKeys()
    private var server = TrafficKeys()
    package private(set) var suite: RecordSuite?
    private(set) var isInputProven = false

    /// Receives a line of OpenSSL's key log: label, client random, secret.
    package static let recordSecret:
        @convention(c) (OpaquePointer?, UnsafePointer<CChar>?) -> Void = {
            ssl, line in
            guard let line, let observer = SSL_get_ex_data(ssl, sessionIndex),
                let space = strrchr(line, 32)
            else { return }
            let proof = Unmanaged<TakeoverProof>.fromOpaque(observer).takeUnretainedValue()
            if strncmp(line, "CLIENT_TRAFFIC_SECRET_0 ", 24) == 0 {
                proof.client.setSecret(hexadecimal: space + 1)
            } else if strncmp(line, "SERVER_TRAFFIC_SECRET_0 ", 24) == 0 {
                proof.server.setSecret(hexadecimal: space + 1)
            }
        }

    /// A `CompactSession` builds nonces and derives keys outside of a FIPS provider's rules. Nil
    /// stands for OpenSSL's default library context.
    package static func isAllowed(in library: OpaquePointer? = nil) -> Bool {
        EVP_default_properties_is_fips_enabled(library) == 0
    }

    /// The object must live until `finishHandshake`, or as long as the connection.
    package init(observing ssl: OpaquePointer) {
        SSL_set_ex_data(ssl, Self.sessionIndex, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Derives the keys. Returns false if the connection must stay with OpenSSL.
    package func finishHandshake(of ssl: OpaquePointer) -> Bool {
        SSL_set_ex_data(ssl, Self.sessionIndex, nil)
        suite = RecordSuite(of: ssl)
        guard let suite else { return false }
        return suite.isTLS13
            ? client.expandSecret(suite) && server.expandSecret(suite)
            : TrafficKeys.expandMasterSecret(of: ssl, suite, client: &client, server: &server)
    }

    /// Call this with all records that OpenSSL is about to read after the handshake.
    func proveInput(_ records: UnsafeRawBufferPointer, _ cipher: RecordCipher) -> Bool {
        guard !records.isEmpty else { return true }
        guard let suite, let (last, earlier) = Self.lastRecord(of: records) else { return false }
        client.sequence += earlier
        isInputProven = Self.dataBytes(in: last, &client, suite, cipher) > 0
        return isInputProven
    }

    /// `records` are those of the first data that OpenSSL has written. After a success, the caller
    /// must free `ssl` without letting it write anything more.
    func takeOver(
        from ssl: OpaquePointer, after records: UnsafeRawBufferPointer, _ cipher: RecordCipher
    ) -> CompactSession? {
        guard isInputProven, let suite, SSL_has_pending(ssl) == 0, SSL_get_shutdown(ssl) == 0,
            SSL_get_key_update_type(ssl) == SSL_KEY_UPDATE_NONE,
            let (last, earlier) = Self.lastRecord(of: records),
            let certificates = EncodedCertificates(of: ssl)
        else { return nil }
        for sequence in earlier...earlier + Self.earlierRecordsMax {
            server.sequence = sequence
            let count = Self.dataBytes(in: last, &server, suite, cipher)
            guard count > 0 else { continue }
            // The operator has configured padding, which a `CompactSession` would not add.
            guard count + suite.overhead == last.count else { return nil }
            let nonce = last.loadUnaligned(fromByteOffset: RecordSuite.headerBytes, as: UInt64.self)
            server.nonceOffset = UInt64(bigEndian: nonce) &- sequence
            return CompactSession(
                suite, reading: exchange(&client, with: TrafficKeys()),
                writing: exchange(&server, with: TrafficKeys()),
                contentBytesMax: RecordSuite.contentBytesMax(of: ssl), certificates,
                isResumed: SSL_session_reused(ssl) == 1)
        }
        return nil
    }

    /// Returns 0 unless the keys open the record, and it holds application data.
    private static func dataBytes(
        in record: UnsafeRawBufferPointer, _ keys: inout TrafficKeys, _ suite: RecordSuite,
        _ cipher: RecordCipher
    ) -> Int {
        var copy = [UInt8](record)
        return copy.withUnsafeMutableBytes { copy in
            defer { OPENSSL_cleanse(copy.baseAddress, copy.count) }
            guard let opened = cipher.open(copy, &keys, suite) else { return 0 }
            return opened.type == SSL3_RT_APPLICATION_DATA ? opened.content.count : 0
        }
    }

    /// Returns nil unless the bytes are whole records of application data.
    private static func lastRecord(
        of records: UnsafeRawBufferPointer
    ) -> (UnsafeRawBufferPointer, earlier: UInt64)? {
        var offset = 0
        var earlier: UInt64 = 0
        while offset + RecordSuite.headerBytes <= records.count,
            records[offset] == SSL3_RT_APPLICATION_DATA,
            let count = TLSEngine.recordCount(records, offset)
        {
            if offset + count == records.count {
                return (UnsafeRawBufferPointer(rebasing: records[offset...]), earlier)
            }
            offset += count
            earlier += 1
        }
        return nil
    }
}
