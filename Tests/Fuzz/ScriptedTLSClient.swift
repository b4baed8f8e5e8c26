import COpenSSL
import EventLoops

/// An OpenSSL client that is connected in memory to a `TLSEngine`. After the handshake it sends
/// records with any type and content. OpenSSL reads all that the server sends.
package final class ScriptedTLSClient {
    package static let suites = [
        "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
        "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
        "ECDHE-ECDSA-CHACHA20-POLY1305",
    ]

    package let engine = TLSEngine(TLSLimits())
    /// The data that each side has received.
    package private(set) var atServer: [UInt8] = []
    package private(set) var atClient: [UInt8] = []
    /// The number of records of any type that the server has sent.
    package private(set) var receivedRecords = 0
    /// Why the server's session has ended, if it has.
    package private(set) var end: TLSEvent?
    /// The code of the fatal alert that the server has sent, if any.
    package private(set) var alert: Int32?

    private let slot: Int32
    private let ssl: OpaquePointer
    private let keys: TakeoverProof
    private let cipher = RecordCipher()
    private var unread: [UInt8] = []

    /// `fragmentCode` is that of the extension max_fragment_length, or 0.
    package init?(_ server: TLSContext, suite: String, fragmentCode: UInt8 = 0) {
        let context = SSL_CTX_new(TLS_client_method())
        defer { SSL_CTX_free(context) }
        if suite.hasPrefix("TLS_") {
            SSL_CTX_set_ciphersuites(context, suite)
        } else {
            SSL_CTX_set_cipher_list(context, suite)
            _ = apus_tls_set_version_max(context, TLS1_2_VERSION)
        }
        SSL_CTX_set_tlsext_max_fragment_length(context, fragmentCode)
        SSL_CTX_set_keylog_callback(context, TakeoverProof.recordSecret)
        guard let slot = engine.open(server), let ssl = SSL_new(context) else { return nil }
        (self.slot, self.ssl, keys) = (slot, ssl, TakeoverProof(observing: ssl))
        SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()))
        for _ in 0..<4 {
            SSL_connect(ssl)
            var bytes = [UInt8](repeating: 0, count: BIO_ctrl_pending(SSL_get_wbio(ssl)))
            BIO_read(SSL_get_wbio(ssl), &bytes, Int32(bytes.count))
            send(bytes)
        }
        guard SSL_is_init_finished(ssl) == 1, keys.finishHandshake(of: ssl) else { return nil }
    }

    deinit {
        SSL_free(ssl)
        engine.close(slot)
    }

    /// Encrypts the client's next record.
    package func record(_ content: [UInt8], type: UInt8 = 23) -> [UInt8] {
        guard let suite = keys.suite else { return [] }
        var bytes = [UInt8](repeating: 0, count: content.count + suite.overhead)
        let isSealed = content.withUnsafeBytes {
            cipher.seal($0, type: type, into: &bytes, &keys.client, suite)
        }
        return isSealed ? bytes : []
    }

    /// Returns a KeyUpdate whose first record has `split` bytes, and changes the client's keys.
    package func keyUpdate(request: UInt8, split: Int = 5) -> [UInt8] {
        let message = [24, 0, 0, 1, request]
        let records = [message[..<split], message[split...]].filter { !$0.isEmpty }
            .flatMap { record(Array($0), type: 22) }
        return keys.suite.map { keys.client.update($0) } == true ? records : []
    }

    package func send(_ bytes: some Sequence<UInt8>) {
        unread += bytes
        let event = unread.withUnsafeMutableBytes { engine.receive(slot, $0) }
        if event != .none, event != .established { end = event }
        let count = engine.plainCount(slot)
        atServer += unread[..<count]
        unread.removeFirst(
            unread.withUnsafeMutableBytes { engine.settle(slot, $0, consumed: count) })
        readFromServer()
    }

    /// Makes the server send data.
    package func reply(_ bytes: [UInt8]) {
        _ = bytes.withUnsafeBytes { engine.seal(slot, $0) } && engine.finish(slot)
        readFromServer()
    }

    private func countRecords(in bytes: [UInt8]) {
        let headerBytes = 5
        var offset = 0
        while offset + headerBytes <= bytes.count {
            let length = Int(bytes[offset + 3]) << 8 | Int(bytes[offset + 4])
            offset += headerBytes + length
            receivedRecords += 1
        }
    }

    private func readFromServer() {
        guard !engine.output.isEmpty else { return }
        BIO_write(SSL_get_rbio(ssl), engine.output.baseAddress, Int32(engine.output.count))
        countRecords(in: Array(engine.output))
        engine.clearOutput()
        var buffer = [UInt8](repeating: 0, count: 4_096)
        ERR_clear_error()
        while SSL_is_init_finished(ssl) == 1, case let count = SSL_read(ssl, &buffer, 4_096),
            count > 0
        {
            atClient += buffer[..<Int(count)]
        }
        let code = ERR_GET_REASON(ERR_peek_last_error()) - SSL_AD_REASON_OFFSET
        if (0...255).contains(code) { alert = code }
    }
}
