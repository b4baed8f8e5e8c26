import COpenSSL

/// The server's side of an established TLS connection whose OpenSSL session has been freed.
///
/// It frames records, and handles the messages that may follow a handshake: alerts, KeyUpdate in
/// TLS 1.3, and a request to renegotiate in TLS 1.2, which it declines. `TakeoverProof` creates it,
/// and a session of a `TLSEngine` owns it. It writes nothing after a failure or its close_notify.
final class CompactSession {
    /// What one record has brought.
    enum Input {
        /// The bytes are inside the record, and may be empty.
        case data(UnsafeRawBufferPointer)
        case closed
        case failed(String)
    }

    /// The loop's cipher contexts and output buffer.
    struct Workspace {
        let cipher = RecordCipher()
        let pipe: UnsafeMutablePointer<apus_tls_pipe>
    }

    /// The most records in a row that may carry no data. Key updates do not count: Java sends one
    /// for each record that it reads, until it gets the response.
    private static var emptyRecordsMax: UInt8 { 32 }
    /// A KeyUpdate without its last byte, which tells whether the peer must update too.
    private static let keyUpdateHead: [UInt8] = [UInt8(SSL3_MT_KEY_UPDATE), 0, 0, 1]

    let certificates: EncodedCertificates
    private var reading: TrafficKeys
    private var writing: TrafficKeys
    private let contentBytesMax: Int
    let suite: RecordSuite
    let isResumed: Bool
    private var emptyRecords: UInt8 = 0
    /// The bytes of a fragmented KeyUpdate that have arrived.
    private var keyUpdateBytes: UInt8 = 0
    private var owesKeyUpdate = false
    private var mayWrite = true

    init(
        _ suite: RecordSuite, reading: consuming TrafficKeys, writing: consuming TrafficKeys,
        contentBytesMax: Int, _ certificates: EncodedCertificates, isResumed: Bool
    ) {
        self.suite = suite
        self.reading = reading
        self.writing = writing
        self.contentBytesMax = contentBytesMax
        self.certificates = certificates
        self.isResumed = isResumed
    }

    func prefetchKeys(forOutput: Bool) {
        if forOutput { writing.prefetch() } else { reading.prefetch() }
    }

    // MARK: Input

    /// The limit of TLS 1.3 on an encrypted record. The supported TLS 1.2 ciphers stay below it.
    private static var ciphertextBytesMax: Int { RecordSuite.plaintextBytesMax + 256 }

    /// Decrypts the first record of `bytes` in place, and removes it from them.
    func read(_ bytes: inout UnsafeMutableRawBufferPointer, _ space: Workspace) -> Input {
        if bytes.count >= RecordSuite.headerBytes,
            Int(bytes[3]) << 8 | Int(bytes[4]) > Self.ciphertextBytesMax
        {
            return fail(TLS1_AD_RECORD_OVERFLOW, "packet length too long", space)
        }
        guard bytes.count >= RecordSuite.headerBytes,
            let count = TLSEngine.recordCount(UnsafeRawBufferPointer(bytes), 0),
            count <= bytes.count,
            suite.isTLS13 ? bytes[0] == SSL3_RT_APPLICATION_DATA : bytes[2] == 3
        else { return fail(SSL3_AD_UNEXPECTED_MESSAGE, "bad record header", space) }
        let record = UnsafeMutableRawBufferPointer(rebasing: bytes[..<count])
        bytes = UnsafeMutableRawBufferPointer(rebasing: bytes[count...])
        guard let opened = space.cipher.open(record, &reading, suite) else {
            return fail(SSL3_AD_BAD_RECORD_MAC, "decryption failed or bad record mac", space)
        }
        guard opened.content.count <= contentBytesMax else {
            return fail(TLS1_AD_RECORD_OVERFLOW, "data length too long", space)
        }
        let type = Int32(opened.type)
        if type == SSL3_RT_HANDSHAKE, suite.isTLS13, !opened.content.isEmpty {
            return readKeyUpdate(opened.content, space)
        }
        emptyRecords =
            type == SSL3_RT_APPLICATION_DATA && !opened.content.isEmpty ? 0 : emptyRecords + 1
        guard emptyRecords <= Self.emptyRecordsMax else {
            return fail(SSL3_AD_UNEXPECTED_MESSAGE, "too many records without data", space)
        }
        switch type {
        case SSL3_RT_APPLICATION_DATA where keyUpdateBytes == 0: return .data(opened.content)
        case SSL3_RT_ALERT where keyUpdateBytes == 0 && opened.content.count == 2:
            return readAlert(level: Int32(opened.content[0]), Int32(opened.content[1]))
        case SSL3_RT_HANDSHAKE where Self.isWholeClientHello(opened.content):
            sendAlert(level: SSL3_AL_WARNING, TLS1_AD_NO_RENEGOTIATION, space)
            return Self.noData
        default: return fail(SSL3_AD_UNEXPECTED_MESSAGE, "unexpected record", space)
        }
    }

    private static var noData: Input { .data(UnsafeRawBufferPointer(start: nil, count: 0)) }

    private static func isWholeClientHello(_ content: UnsafeRawBufferPointer) -> Bool {
        guard content.count >= 4, content[0] == SSL3_MT_CLIENT_HELLO else { return false }
        let length: Int = content[1..<4].reduce(0) { $0 << 8 | Int($1) }
        return length == content.count - 4
    }

    private func readAlert(level: Int32, _ alert: Int32) -> Input {
        if suite.isTLS13 || level == SSL3_AL_WARNING {
            if alert == SSL3_AD_CLOSE_NOTIFY { return .closed }
            let isHarmless =
                suite.isTLS13 ? alert == TLS1_AD_USER_CANCELLED : alert != TLS1_AD_NO_RENEGOTIATION
            if isHarmless { return Self.noData }
        }
        mayWrite = false
        return .failed("alert " + String(cString: SSL_alert_desc_string_long(alert)))
    }

    private func readKeyUpdate(_ content: UnsafeRawBufferPointer, _ space: Workspace) -> Input {
        let head = Self.keyUpdateHead[Int(keyUpdateBytes)...]
        if head.starts(with: content) {
            keyUpdateBytes += UInt8(content.count)
            return Self.noData
        }
        // The message must end with its record, because the keys change after it.
        guard content.dropLast().elementsEqual(head), let request = content.last else {
            return fail(SSL3_AD_UNEXPECTED_MESSAGE, "unexpected message", space)
        }
        guard request <= 1 else { return fail(SSL3_AD_ILLEGAL_PARAMETER, "bad key update", space) }
        guard reading.update(suite) else {
            return fail(TLS1_AD_INTERNAL_ERROR, "cannot update the keys", space)
        }
        keyUpdateBytes = 0
        if request == 1 { owesKeyUpdate = true }
        return Self.noData
    }

    private func fail(_ alert: Int32, _ reason: String, _ space: Workspace) -> Input {
        sendAlert(level: SSL3_AL_FATAL, alert, space)
        mayWrite = false
        return .failed(reason)
    }

    // MARK: Output

    /// Returns false if the session can no longer send.
    func write(_ bytes: UnsafeRawBufferPointer, recordBytes: Int, _ space: Workspace) -> Bool {
        if owesKeyUpdate {
            owesKeyUpdate = false
            (Self.keyUpdateHead + [0]).withUnsafeBytes { send($0, type: SSL3_RT_HANDSHAKE, space) }
            mayWrite = mayWrite && writing.update(suite)
        }
        let partBytes = min(recordBytes, contentBytesMax)
        for start in stride(from: 0, to: bytes.count, by: partBytes) {
            let part = UnsafeRawBufferPointer(rebasing: bytes[start...].prefix(partBytes))
            send(part, type: SSL3_RT_APPLICATION_DATA, space)
        }
        return mayWrite
    }

    func shutDown(_ space: Workspace) {
        sendAlert(level: SSL3_AL_WARNING, SSL3_AD_CLOSE_NOTIFY, space)
        mayWrite = false
    }

    private func sendAlert(level: Int32, _ alert: Int32, _ space: Workspace) {
        [UInt8(level), UInt8(alert)].withUnsafeBytes { send($0, type: SSL3_RT_ALERT, space) }
    }

    private func send(_ content: UnsafeRawBufferPointer, type: Int32, _ space: Workspace) {
        let count = content.count + suite.overhead
        guard mayWrite, let record = apus_tls_reserve(space.pipe, count),
            space.cipher.seal(content, type: UInt8(type), into: record, &writing, suite)
        else {
            mayWrite = false
            return
        }
        space.pipe.pointee.out_count += count
    }
}
