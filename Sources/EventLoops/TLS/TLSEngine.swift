import Base
import CLinux
import COpenSSL

/// Runs TLS for all connections of one loop. It only transforms bytes and never touches a socket.
///
/// ```
///   receive:  | buffered plaintext | gap | records ... partial record |     decrypted in place
///   output:   handshake, alerts, encrypted records: collected here, taken after each call
/// ```
/// OpenSSL only receives whole records. A connection that is waiting for the rest of a record
/// therefore keeps its bytes in the loop's own block and holds none of OpenSSL's 16 KiB buffers,
/// which exist only during a call. On a compact listener, a `CompactSession` replaces OpenSSL's
/// session once data has passed in both directions.
///
/// Owned by and confined to one loop. At most `handshakesMax` handshakes run at once, plus
/// `sharedKeyHandshakesMax` that use pre-shared keys. Each handshake may receive
/// `handshakeBytesMax` bytes, and each call may produce `outputBytesMax` bytes. The loop handles
/// timeouts and sockets, and decides when to read.
///
/// A socket BIO would hide OpenSSL's reads from io_uring.
package final class TLSEngine {
    /// The size of the largest record that TLS 1.2 allows, including the header. This bounds the
    /// input that remains undecrypted.
    package static let recordBytesMax = 5 + 16384 + 2048
    /// The maximum plaintext size of one record.
    private static let plainBytesMax = 16384

    fileprivate struct Session {
        /// Nil until the first whole record has arrived, so that a silent connection costs nothing.
        /// Nil again when `compact` is set.
        var ssl: OpaquePointer?
        /// Both are retained. At most one is set.
        var proof: Unmanaged<TakeoverProof>?
        var compact: Unmanaged<CompactSession>?
        /// Retained for as long as the session exists.
        let context: Unmanaged<TLSContext>
        var window = PlainWindow()
        var recordSize: RecordSize
        var phase = Phase.silent
        /// The number of handshake bytes received, saturating.
        var handshakeBytes: UInt32 = 0
        /// The slot of the `Arrival` to announce after the handshake. Stored on behalf of the loop.
        var arrival: Int32 = -1
        /// The number of bytes that the established session has sent as automatic responses (key
        /// updates).
        var automaticResponseBytes: UInt32 = 0

        func free() {
            SSL_free(ssl)
            proof?.release()
            compact?.release()
            context.release()
        }
    }

    enum Phase: UInt8 {
        case silent
        case handshaking
        case established
        /// The peer has sent close_notify. This side may still send.
        case halfClosed
        /// The session has failed.
        case ended
    }

    private let pipe: UnsafeMutablePointer<apus_tls_pipe>
    private let workspace: CompactSession.Workspace
    private var sessions = Slab<Session>()
    /// The buffer in which small writes are coalesced.
    private let gathered: UnsafeMutableRawPointer
    private var gatheredCount = 0
    private let limits: TLSLimits
    /// The number of handshakes in progress for each listener that has its own limit. A listener is
    /// identified by its ticket keys, which survive a reload.
    private var listenerHandshakes: [ObjectIdentifier: Int] = [:]
    let refusedCertificate = RefusedCertificate()
    package private(set) var counters = TLSCounters()

    package init(_ limits: TLSLimits) {
        self.limits = limits
        pipe = .allocate(capacity: 1)
        pipe.initialize(to: apus_tls_pipe())
        pipe.pointee.out_max = limits.outputBytesMax
        workspace = CompactSession.Workspace(pipe: pipe)
        gathered = .allocate(byteCount: Self.plainBytesMax, alignment: 16)
    }

    deinit {
        // All sessions must have been closed by now, because they refer to the pipe.
        free(pipe.pointee.out)
        pipe.deallocate()
        gathered.deallocate()
    }

    // MARK: Session life cycle

    /// Creates a session for an accepted connection, or for an outgoing connection to `serverName`,
    /// which the server's certificate must match.
    package func open(
        _ context: TLSContext, serverName: String? = nil, resuming ticket: TLSTicket? = nil
    ) -> Int32? {
        let slot = sessions.insert(
            Session(context: Unmanaged.passRetained(context), recordSize: context.recordSize))
        counters.sessions += 1
        guard !context.isServer else { return slot }
        guard start(slot) else {
            close(slot)
            return nil
        }
        if let serverName, let ssl = sessions[pointer: slot].pointee.ssl {
            expect(serverName, of: ssl)
        }
        if let ticket { SSL_set_session(sessions[pointer: slot].pointee.ssl, ticket.session) }
        return slot
    }

    /// Sets the identity that the server's certificate must match: an IP address, or a host name,
    /// which is also sent as SNI.
    private func expect(_ serverName: String, of ssl: OpaquePointer) {
        if IPAddress(serverName) != nil {
            X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), serverName)
        } else {
            _ = apus_tls_set_server_name(ssl, serverName)
            SSL_set1_host(ssl, serverName)
        }
    }

    /// Creates the OpenSSL session. Returns false if a handshake limit is reached or the allocation
    /// fails.
    private func start(_ slot: Int32) -> Bool {
        let session = sessions[pointer: slot]
        let context = session.pointee.context._withUnsafeGuaranteedRef { $0 }
        guard canStart(slot), let ssl = apus_tls_session(context.contexts[0], pipe) else {
            return false
        }
        if context.isServer { SSL_set_accept_state(ssl) } else { SSL_set_connect_state(ssl) }
        if context.trust != nil { refusedCertificate.observe(ssl) }
        if context.isCompact {
            session.pointee.proof = .passRetained(TakeoverProof(observing: ssl))
        }
        session.pointee.ssl = ssl
        session.pointee.phase = .handshaking
        counters.handshaking += 1
        if let listener = Self.limitedListener(of: context) {
            listenerHandshakes[listener, default: 0] += 1
        }
        return true
    }

    /// Whether the limits on concurrent handshakes allow this session to start.
    func canStart(_ slot: Int32) -> Bool {
        let context = sessions[pointer: slot].pointee.context.takeUnretainedValue()
        let most =
            limits.handshakesMax
            + (context.sharedKeys == nil ? 0 : limits.sharedKeyHandshakesMax)
        let ownCount = Self.limitedListener(of: context).flatMap { listenerHandshakes[$0] } ?? 0
        let ownMax =
            context.handshakesMax == 0 ? limits.listenerHandshakesMax : context.handshakesMax
        return counters.handshaking < most && ownCount < ownMax ?? .max
    }

    func hasStarted(_ slot: Int32) -> Bool { sessions[pointer: slot].pointee.phase != .silent }

    /// Whether the session's handshake goes through the loop's queue. Links between nodes do not
    /// wait behind clients.
    func isScheduled(_ slot: Int32) -> Bool {
        let context = sessions[pointer: slot].pointee.context.takeUnretainedValue()
        return context.isServer
            ? context.sharedKeys == nil : limits.schedulesOutgoing && hasStarted(slot)
    }

    /// Whether `receive` would find a record to process in the connection's unconsumed input.
    func hasWholeRecord(_ slot: Int32, _ buffer: UnsafeRawBufferPointer) -> Bool {
        let rawStart = sessions[pointer: slot].pointee.window.rawStart
        return rawStart < buffer.count
            && Self.wholeRecords(UnsafeRawBufferPointer(rebasing: buffer[rawStart...])) > 0
    }

    private static func limitedListener(of context: TLSContext) -> ObjectIdentifier? {
        context.handshakesMax == nil ? nil : context.ticketKeys.map { ObjectIdentifier($0) }
    }

    /// Frees a session.
    package func close(_ slot: Int32) {
        leaveHandshake(slot)
        let session = detach(slot).session
        if let ssl = session.ssl {
            // Otherwise OpenSSL treats a close without close_notify as an attack and invalidates
            // the ticket.
            SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN)
        }
        session.free()
    }

    /// An established session that belongs to no engine. It must be attached or discarded.
    struct MovingSession {
        fileprivate let session: Session

        func discard() { session.free() }
    }

    func detach(_ slot: Int32) -> MovingSession {
        let session = sessions.remove(slot)
        counters.sessions -= 1
        if session.compact != nil { counters.compact -= 1 }
        let suite =
            session.compact?.takeUnretainedValue().suite
            ?? session.proof?.takeUnretainedValue().suite
        if let suite { workspace.cipher.wipe(suite) }
        return MovingSession(session: session)
    }

    func attach(_ moving: MovingSession) -> Int32 {
        if let ssl = moving.session.ssl {
            BIO_set_data(SSL_get_rbio(ssl), pipe)
            if moving.session.context.takeUnretainedValue().trust != nil {
                refusedCertificate.observe(ssl)
            }
        }
        counters.sessions += 1
        if moving.session.compact != nil { counters.compact += 1 }
        return sessions.insert(moving.session)
    }

    private func leaveHandshake(_ slot: Int32) {
        guard sessions[pointer: slot].pointee.phase == .handshaking else { return }
        counters.handshaking -= 1
        let context = sessions[pointer: slot].pointee.context.takeUnretainedValue()
        if let listener = Self.limitedListener(of: context) { listenerHandshakes[listener]? -= 1 }
    }

    // MARK: Input

    /// Decrypts as much of the connection's unconsumed input as possible, in place. The first
    /// `plainCount` bytes are then plaintext for the caller, which reports how much it consumed to
    /// `settle`. Take `output` after every call.
    package func receive(
        _ slot: Int32, _ buffer: UnsafeMutableRawBufferPointer
    ) -> TLSEvent {
        let session = sessions[pointer: slot]
        let rawStart = session.pointee.window.rawStart
        guard !hasEnded(slot), let base = buffer.baseAddress,
            rawStart < buffer.count
        else { return .none }
        let whole = Self.wholeRecords(UnsafeRawBufferPointer(rebasing: buffer[rawStart...]))
        guard whole > 0 else { return .none }
        if let compact = session.pointee.compact {
            let event = compact._withUnsafeGuaranteedRef { read(slot, base, count: whole, $0) }
            return checkAutomaticResponses(slot, event)
        }
        if session.pointee.phase == .silent, !start(slot) { return fail(slot, Self.busy) }
        ERR_clear_error()
        pipe.pointee.in = UnsafePointer((base + rawStart).assumingMemoryBound(to: UInt8.self))
        pipe.pointee.in_count = whole
        var event = TLSEvent.none
        if session.pointee.phase == .handshaking { event = continueHandshake(slot, whole) }
        let plainBefore = session.pointee.window.plain
        if session.pointee.phase == .established, let end = read(slot, base) {
            // If the same input completes the handshake and ends the session, `hasEnded` reports
            // the end.
            if event == .none { event = end }
        }
        let plain = Int(session.pointee.window.plain &- plainBefore)
        session.pointee.window.grow(0, dropping: whole - pipe.pointee.in_count - plain)
        pipe.pointee.in = nil
        pipe.pointee.in_count = 0
        return checkAutomaticResponses(slot, event)
    }

    /// Limits automatic responses. A peer could otherwise request endless key updates without
    /// reading the responses.
    private func checkAutomaticResponses(_ slot: Int32, _ event: TLSEvent) -> TLSEvent {
        guard event == .none, sessions[pointer: slot].pointee.phase == .established else {
            return event
        }
        sessions[pointer: slot].pointee.automaticResponseBytes += UInt32(clamping: output.count)
        guard
            sessions[pointer: slot].pointee.automaticResponseBytes
                > limits.automaticResponseBytesMax
        else {
            return event
        }
        return fail(slot, "too many key updates")
    }

    private static let busy = "too many TLS handshakes at once"

    /// Returns the length of the complete records at the start of `bytes`. Bytes that cannot start
    /// a record count as complete, so that OpenSSL reports what is wrong with them.
    static func wholeRecords(_ bytes: UnsafeRawBufferPointer) -> Int {
        var offset = 0
        while bytes.count - offset >= 5 {
            guard let count = recordCount(bytes, offset) else { return bytes.count }
            if bytes.count - offset < count { break }
            offset += count
        }
        // Do not wait for a full five-byte header if the first byte cannot start a record.
        if offset == 0, bytes.count > 0, !(20...24).contains(bytes[0]) { return bytes.count }
        return offset
    }

    static func recordCount(_ bytes: UnsafeRawBufferPointer, _ offset: Int) -> Int? {
        let count = 5 + Int(bytes[offset + 3]) << 8 + Int(bytes[offset + 4])
        guard (20...24).contains(bytes[offset]), bytes[offset + 1] == 3, count <= recordBytesMax
        else { return nil }
        return count
    }

    /// Starts the handshake of an outgoing connection. The first bytes to send are in `output`.
    package func connect(_ slot: Int32) -> TLSEvent {
        ERR_clear_error()
        return continueHandshake(slot, 0)
    }

    private func continueHandshake(_ slot: Int32, _ received: Int) -> TLSEvent {
        let session = sessions[pointer: slot]
        // The bytes beyond the limit may be data that follows the handshake.
        let allowed = min(received, limits.handshakeBytesMax - Int(session.pointee.handshakeBytes))
        session.pointee.handshakeBytes &+= UInt32(clamping: allowed)
        pipe.pointee.in_count -= received - allowed
        let result = SSL_do_handshake(session.pointee.ssl)
        // OpenSSL omits the callback that does this after a fatal error, or if tickets are off.
        TicketDecoding.end()
        pipe.pointee.in_count += received - allowed
        guard result == 1 || allowed == received else {
            return fail(slot, "handshake exceeds \(limits.handshakeBytesMax) bytes")
        }
        guard result != 1 else {
            leaveHandshake(slot)
            session.pointee.phase = .established
            counters.handshakes += 1
            if let ssl = session.pointee.ssl { prove(slot) { $0.finishHandshake(of: ssl) } }
            // OpenSSL also reports a handshake with a pre-shared key as resumed.
            let usesSharedKey = session.pointee.context.takeUnretainedValue().sharedKeys != nil
            if !usesSharedKey, SSL_session_reused(session.pointee.ssl) == 1 {
                counters.resumed += 1
            }
            return .established
        }
        if SSL_get_error(session.pointee.ssl, result) == SSL_ERROR_WANT_READ { return .none }
        return fail(slot, reason(slot))
    }

    /// Decrypts all pending input and appends the plaintext to the buffered plaintext. Returns nil
    /// if everything was read, or else the event that ended the session.
    private func read(_ slot: Int32, _ base: UnsafeMutableRawPointer) -> TLSEvent? {
        let session = sessions[pointer: slot]
        let ssl = session.pointee.ssl
        let records = UnsafeRawBufferPointer(start: pipe.pointee.in, count: pipe.pointee.in_count)
        prove(slot) { $0.proveInput(records, workspace.cipher) }
        while true {
            let pending = SSL_pending(ssl)
            guard pending > 0 || pipe.pointee.in_count > 0, let next = pipe.pointee.in else {
                return nil
            }
            let rest = UnsafeRawBufferPointer(start: next, count: pipe.pointee.in_count)
            let record = pending > 0 ? 0 : (rest.count >= 5 ? Self.recordCount(rest, 0) : nil)
            let target = base + Int(session.pointee.window.plain)
            // The plaintext ends before the end of its record, so no unread input is overwritten.
            let room = UnsafeRawPointer(next) + (record ?? rest.count) - UnsafeRawPointer(target)
            let count = SSL_read(ssl, target, Int32(clamping: room))
            if count > 0 {
                session.pointee.window.plain += UInt32(count)
                continue
            }
            switch SSL_get_error(ssl, count) {
            case SSL_ERROR_WANT_READ where pipe.pointee.in_count == 0: return nil
            case SSL_ERROR_WANT_READ: continue
            case SSL_ERROR_ZERO_RETURN:
                session.pointee.phase = .halfClosed
                return .closed
            default: return fail(slot, reason(slot))
            }
        }
    }

    private func read(
        _ slot: Int32, _ base: UnsafeMutableRawPointer, count: Int, _ compact: CompactSession
    ) -> TLSEvent {
        let session = sessions[pointer: slot]
        var rest = UnsafeMutableRawBufferPointer(
            start: base + session.pointee.window.rawStart, count: count)
        while !rest.isEmpty {
            let before = rest.count
            switch compact.read(&rest, workspace) {
            case .data(let plain):
                UnsafeMutableRawBufferPointer(
                    start: base + Int(session.pointee.window.plain), count: plain.count
                )
                .copyMemory(from: plain)
                session.pointee.window.grow(
                    plain.count, dropping: before - rest.count - plain.count)
            case .closed:
                session.pointee.phase = .halfClosed
                return .closed
            case .failed(let reason): return fail(slot, reason)
            }
        }
        return .none
    }

    /// Runs a step of the session's proof, if it has one. A step that returns false ends the proof.
    @inline(__always)
    private func prove(_ slot: Int32, _ step: (TakeoverProof) -> Bool) {
        let session = sessions[pointer: slot]
        guard let proof = session.pointee.proof?.takeUnretainedValue(), !step(proof) else { return }
        if session.pointee.compact == nil, let suite = proof.suite { workspace.cipher.wipe(suite) }
        session.pointee.proof.take()?.release()
        ERR_clear_error()
    }

    /// Whether no more input will arrive, because the peer closed the session or the session
    /// failed.
    package func hasEnded(_ slot: Int32) -> Bool {
        let phase = sessions[pointer: slot].pointee.phase
        return phase == .ended || phase == .halfClosed
    }

    /// Whether the session is compact, or is about to become so with its first output.
    func isCompact(_ slot: Int32) -> Bool {
        let session = sessions[pointer: slot].pointee
        return session.compact != nil || session.proof?.takeUnretainedValue().isInputProven == true
    }

    /// The number of plaintext bytes that are ready at the start of the buffer.
    package func plainCount(_ slot: Int32) -> Int {
        Int(sessions[pointer: slot].pointee.window.plain)
    }

    /// Records that the caller consumed `consumed` plaintext bytes. Returns how many bytes to drop
    /// from the front of the buffer.
    package func settle(
        _ slot: Int32, _ buffer: UnsafeMutableRawBufferPointer, consumed: Int
    ) -> Int {
        sessions[pointer: slot].pointee.window.settle(buffer, consumed: consumed)
    }

    // MARK: State stored for the loop

    /// Loads the keys of a compact session into the CPU's cache; see `EventLoop+Prefetch`.
    @inline(__always)
    func prefetchKeys(_ slot: Int32, forOutput: Bool) {
        sessions[pointer: slot].pointee.compact?._withUnsafeGuaranteedRef {
            $0.prefetchKeys(forOutput: forOutput)
        }
    }

    package func arrival(_ slot: Int32) -> Int32 { sessions[pointer: slot].pointee.arrival }

    package func setArrival(_ slot: Int32, _ arrival: Int32) {
        sessions[pointer: slot].pointee.arrival = arrival
    }

    // MARK: Output

    /// The bytes that the preceding calls produced for the peer. Valid until the next call.
    package var output: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: pipe.pointee.out, count: pipe.pointee.out_count)
    }

    /// Clears `output` after the loop has taken it. A large buffer is freed, so that one spike does
    /// not hold memory permanently.
    package func clearOutput() {
        pipe.pointee.out_count = 0
        guard pipe.pointee.out_capacity > limits.outputBytesKept else { return }
        free(pipe.pointee.out)
        pipe.pointee.out = nil
        pipe.pointee.out_capacity = 0
    }

    /// Encrypts bytes for the peer. Small writes are coalesced until `finish` ends the batch, and
    /// share records up to the session's `RecordSize`. Returns false if the session can no longer
    /// send.
    package func seal(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Bool {
        if gatheredCount + bytes.count > Self.plainBytesMax {
            guard finish(slot) else { return false }
            if bytes.count > Self.plainBytesMax { return write(slot, bytes) }
        }
        if let start = bytes.baseAddress {
            (gathered + gatheredCount).copyMemory(from: start, byteCount: bytes.count)
            gatheredCount += bytes.count
        }
        return true
    }

    /// Ends a batch of writes by encrypting the coalesced bytes.
    package func finish(_ slot: Int32) -> Bool {
        guard gatheredCount > 0 else { return true }
        defer { gatheredCount = 0 }
        return write(slot, UnsafeRawBufferPointer(start: gathered, count: gatheredCount))
    }

    /// Tells the session's `RecordSize` that a batch of `count` bytes has been encrypted.
    package func recordSealed(_ slot: Int32, _ count: Int, now: Instant) {
        sessions[pointer: slot].pointee.recordSize.record(count, now: now)
    }

    private func write(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let session = sessions[pointer: slot]
        let recordBytes = session.pointee.recordSize.bytes
        if let compact = session.pointee.compact {
            let isSent = compact._withUnsafeGuaranteedRef {
                $0.write(bytes, recordBytes: recordBytes, workspace)
            }
            if isSent { return true }
            session.pointee.phase = .ended
            return false
        }
        guard let ssl = session.pointee.ssl, SSL_is_init_finished(ssl) == 1 else { return false }
        let start = output.count
        ERR_clear_error()
        var rest = bytes[...]
        while !rest.isEmpty {
            let part = UnsafeRawBufferPointer(rebasing: rest.prefix(recordBytes))
            var written = 0
            guard SSL_write_ex(ssl, part.baseAddress, part.count, &written) == 1 else {
                session.pointee.phase = .ended
                return false
            }
            rest = rest.dropFirst(written)
        }
        prove(slot) { proof in
            let records = UnsafeRawBufferPointer(rebasing: output[start...])
            if !hasEnded(slot),
                let compact = proof.takeOver(from: ssl, after: records, workspace.cipher)
            {
                SSL_free(session.pointee.ssl.take())
                session.pointee.compact = .passRetained(compact)
                counters.compact += 1
            }
            return false
        }
        return true
    }

    /// Sends close_notify to the peer.
    package func shutDown(_ slot: Int32) {
        let session = sessions[pointer: slot]
        session.pointee.compact?.takeUnretainedValue().shutDown(workspace)
        guard let ssl = session.pointee.ssl, SSL_is_init_finished(ssl) == 1,
            session.pointee.phase != .ended
        else { return }
        ERR_clear_error()
        SSL_shutdown(ssl)
    }

    // MARK: Errors

    private func fail(_ slot: Int32, _ reason: String) -> TLSEvent {
        if sessions[pointer: slot].pointee.phase != .established { counters.failed += 1 }
        leaveHandshake(slot)
        sessions[pointer: slot].pointee.phase = .ended
        return .failed(reason)
    }

    /// Returns OpenSSL's reason for the failure as text.
    private func reason(_ slot: Int32) -> String {
        defer { ERR_clear_error() }
        let error = ERR_peek_error()
        if apus_tls_error_reason(error) == SSL_R_CERTIFICATE_VERIFY_FAILED {
            let result = SSL_get_verify_result(sessions[pointer: slot].pointee.ssl)
            if let text = X509_verify_cert_error_string(result) {
                return "certificate refused: " + String(cString: text)
            }
        }
        guard let text = ERR_reason_error_string(error) else { return "aborted by the peer" }
        return String(cString: text)
    }

    // MARK: Negotiated parameters

    /// The certificate that the peer has proved it owns, if it presented one.
    package func peerCertificate(_ slot: Int32) -> PeerCertificate? {
        if let compact = sessions[pointer: slot].pointee.compact?.takeUnretainedValue() {
            return compact.certificates.withParsed { own, _ in PeerCertificate(own) } ?? nil
        }
        guard let ssl = sessions[pointer: slot].pointee.ssl,
            let certificate = SSL_get1_peer_certificate(ssl)
        else { return nil }
        defer { X509_free(certificate) }
        return PeerCertificate(certificate)
    }

    /// The DER of `peerCertificate`.
    func encodedPeerCertificate(_ slot: Int32) -> [UInt8]? {
        let session = sessions[pointer: slot].pointee
        return session.compact?.takeUnretainedValue().certificates.own
            ?? session.ssl.flatMap(SSL_get0_peer_certificate).flatMap(PeerCertificate.der)
    }

    /// See `ClientTrust.authorities`. Call this before the session becomes compact.
    package func peerAuthorities(_ slot: Int32) -> [[UInt8]] {
        let session = sessions[pointer: slot].pointee
        return session.ssl.flatMap {
            session.context.takeUnretainedValue().trust?.authorities(of: $0)
        } ?? []
    }

    /// The result of checking an established session against a reloaded context.
    package enum Recheck: Equatable {
        /// The client presented no certificate, or the CAs and CRLs have not changed since the
        /// handshake.
        case notNeeded
        case accepted
        case refused(String)
    }

    /// Verifies the client's certificate against the CAs and CRLs of `current`. Validity dates are
    /// ignored, because a CRL that is renewed late must not disconnect every client.
    package func recheck(_ slot: Int32, against current: TLSContext) -> Recheck {
        let session = sessions[pointer: slot].pointee
        guard let trust = current.trust,
            trust.digest != session.context.takeUnretainedValue().trust?.digest
        else { return .notNeeded }
        let isResumed =
            session.compact?.takeUnretainedValue().isResumed
            ?? (session.ssl.map { SSL_session_reused($0) } == 1)
        func check(_ certificate: OpaquePointer, _ chain: IntermediateChain) -> Recheck {
            var refusal = trust.refusal(of: certificate, chain)
            if refusal != nil, isResumed, let former = session.context.takeUnretainedValue().trust {
                // They can complete the chain, but only the current CAs are trusted.
                chain.include(former.omitted(from: chain))
                refusal = trust.refusal(of: certificate, chain)
            }
            return refusal.map { .refused("certificate refused after a reload: " + $0) }
                ?? .accepted
        }
        // The certificate of a resumed session may lack its key, so it is always parsed again.
        let kept =
            session.compact?.takeUnretainedValue().certificates
            ?? session.ssl.flatMap(EncodedCertificates.init)
        guard session.phase != .silent, kept?.isEmpty != true else { return .notNeeded }
        return kept?.withParsed(check) ?? .refused("cannot verify the certificate: out of memory")
    }

    /// Returns a ticket with which a client can resume its session with the same server. Call this
    /// after data from the server has been read.
    package func ticket(_ slot: Int32) -> TLSTicket? {
        guard let session = SSL_get1_session(sessions[pointer: slot].pointee.ssl) else {
            return nil
        }
        return TLSTicket(session)
    }

    /// Version, cipher and application protocol of an established session that is not compact.
    package func agreement(_ slot: Int32) -> TLSNegotiatedParameters? {
        guard let ssl = sessions[pointer: slot].pointee.ssl, SSL_is_init_finished(ssl) == 1,
            let version = SSL_get_version(ssl),
            let cipher = SSL_CIPHER_get_name(SSL_get_current_cipher(ssl))
        else { return nil }
        var name: UnsafePointer<UInt8>?
        var count: UInt32 = 0
        SSL_get0_alpn_selected(ssl, &name, &count)
        let selected = UnsafeBufferPointer(start: name, count: Int(count))
        let group = Int32(truncatingIfNeeded: SSL_ctrl(ssl, SSL_CTRL_GET_NEGOTIATED_GROUP, 0, nil))
        return TLSNegotiatedParameters(
            version: String(cString: version), cipher: String(cString: cipher),
            group: SSL_group_to_name(ssl, group).map { String(cString: $0) },
            applicationProtocol: selected.isEmpty
                ? nil : String(decoding: selected, as: UTF8.self),
            serverName: SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name).map {
                String(cString: $0)
            },
            isResumed: SSL_session_reused(ssl) == 1)
    }
}
