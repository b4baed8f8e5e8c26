import Base

/// The TLS pipeline stage, which connects `TLSEngine` to the loop.
///
/// ```
///   output chain:  encrypted, being sent -> encrypted -> plain -> plain        before a flush
///                  encrypted, being sent -> encrypted -> encrypted             after
/// ```
/// A large shared block is encrypted only as fast as the peer reads it, so that its receivers do
/// not each hold a copy.
///
/// Invariant: an encrypted segment never follows a plaintext segment.
extension EventLoop {
    /// The number of encrypted bytes to collect in one output block.
    private static var sealedBlockMax: Int { 256 * 1024 }
    /// The encrypted bytes that all receivers of a shared block should hold together.
    private static var sealedSharedBytes: Int { 16 << 20 }

    func beginHandshake(_ index: Int32, _ arrival: Int32) {
        let record = table[index]
        record.pointee.stage = .handshake
        let listener = listeners[Int(record.pointee.listener)]
        guard let store = listener.tls, let slot = tls.open(store.current) else {
            invariantFailed("TLS handshake on a listener without a TLS context")
        }
        record.pointee.stageSlot = slot
        tls.setArrival(slot, arrival)
    }

    /// Starts the handshake of an outgoing connection and queues the ClientHello.
    func startClientHandshake(_ index: Int32, _ pendingTLSConnect: PendingTLSConnect) {
        let record = table[index]
        record.pointee.stage = .handshake
        guard
            let slot = tls.open(
                pendingTLSConnect.tls, serverName: pendingTLSConnect.serverName,
                resuming: pendingTLSConnect.ticket)
        else {
            record.pointee.stage = .open
            return beginClose(
                index, .handshakeFailed("too many TLS handshakes at once"), flush: false)
        }
        record.pointee.stageSlot = slot
        if case .failed(let reason) = tls.connect(slot) {
            return beginClose(index, .handshakeFailed("TLS: " + reason), flush: false)
        }
        if takeSealed(record) { markDirtyUnlessSending(record, table.id(of: index)) }
    }

    func ingestSealed(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        let record = table[index]
        let slot = record.pointee.stageSlot
        if record.pointee.stage == .handshake, defersHandshake(index, bytes) { return 0 }
        let event = tls.receive(slot, bytes)
        if queueEngineOutput(record) { markDirtyUnlessSending(record, table.id(of: index)) }
        switch event {
        case .none, .closed: break
        case .established:
            // The trust settings may have been reloaded during the handshake.
            if case .refused = recheckCertificate(index) { return bytes.count }
            enterSealed(index)
        case .failed(let reason): return endFailedSession(index, bytes, reason)
        }
        let ready = tls.plainCount(slot)
        var consumed = 0
        if ready > 0, record.pointee.flags.isDisjoint(with: [.closing, .paused]) {
            consumed = present(index, UnsafeMutableRawBufferPointer(rebasing: bytes[..<ready]))
        }
        if tls.hasEnded(slot), !record.pointee.flags.contains(.paused) { endInput(index) }
        return tls.settle(slot, bytes, consumed: consumed)
    }

    /// Closes the connection, after the handler has seen the valid records before the failure. They
    /// may hold a last message and a DISCONNECT.
    @inline(never)
    private func endFailedSession(
        _ index: Int32, _ bytes: UnsafeMutableRawBufferPointer, _ reason: String
    ) -> Int {
        let record = table[index]
        let slot = record.pointee.stageSlot
        // Send the alert and give the peer time to read it.
        record.pointee.flags.insert(.lingers)
        let closeReason = tls.refusedCertificate.takeCloseReason("TLS: " + reason)
        let ready = tls.plainCount(slot)
        var consumed = 0
        if ready > 0, record.pointee.flags.isDisjoint(with: [.closing, .paused]) {
            consumed = present(index, UnsafeMutableRawBufferPointer(rebasing: bytes[..<ready]))
        }
        if consumed < ready, record.pointee.flags.intersection([.closing, .paused]) == .paused {
            // `ingestSealed` presents the rest and closes the connection when reading resumes.
            return tls.settle(slot, bytes, consumed: consumed)
        }
        beginClose(index, closeReason, flush: true)
        return bytes.count
    }

    private func enterSealed(_ index: Int32) {
        let record = table[index]
        record.pointee.stage = .sealed
        if record.pointee.flags.contains(.outgoing) { return announceOutgoing(index) }
        let arrival = tls.arrival(record.pointee.stageSlot)
        tls.setArrival(record.pointee.stageSlot, -1)
        announce(index, arrival: arrival)
    }

    /// Replaces the plaintext part of the output chain, or its start, with its encrypted form.
    func sealOutput(_ index: Int32) -> Bool {
        let record = table[index]
        guard hasPlain(record) else { return true }
        guard sealPlain(record) else {
            beginClose(index, .handshakeFailed("TLS: cannot encrypt output"), flush: false)
            return false
        }
        if record.pointee.flags.contains(.reported), !hasPlain(record) { sendCloseNotify(index) }
        return true
    }

    private func hasPlain(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        record.pointee.outputTail >= 0
            && !segments[pointer: record.pointee.outputTail].pointee.isSealed
    }

    /// Encrypts plaintext segments, so that the chain starts with encrypted bytes. Returns false if
    /// the session can no longer send, in which case the unencrypted bytes are dropped.
    private func sealPlain(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        let tail = record.pointee.outputTail
        var next = detachPlain(record)
        let isSending = record.pointee.outputHead >= 0
        var isSealed = true
        var sealedCount = 0
        while next >= 0 {
            let segment = segments[pointer: next].pointee
            var count = Int(segment.end - segment.start)
            if segment.shared != 0, isSealed {
                count =
                    isSending ? 0 : min(count, max(Self.sealedMax(of: segment) - sealedCount, 0))
            }
            let bytes = UnsafeRawBufferPointer(
                start: segment.base + Int(segment.start), count: count)
            record.pointee.outputCount -= count
            sealedCount += count
            isSealed = isSealed && sealParts(bytes, record)
            segments[pointer: next].pointee.start += Int32(count)
            if count == segment.end - segment.start {
                freeBytes(of: segments.remove(next))
                next = segment.next
            } else if isSealed, tls.finish(record.pointee.stageSlot) {
                break
            } else {
                isSealed = false
            }
        }
        isSealed = tls.finish(record.pointee.stageSlot) && isSealed
        tls.recordSealed(record.pointee.stageSlot, sealedCount, now: now)
        _ = takeSealed(record)
        guard next >= 0 else { return isSealed }
        segments[pointer: record.pointee.outputTail].pointee.next = next
        record.pointee.outputTail = tail
        segments[pointer: tail].pointee.spare = -1
        return true
    }

    /// Each block costs a record and a write, so blocks do not shrink below this size.
    private static var sealedBlockMin: Int { 4_096 }
    /// This fraction of a block is left for the headers and tags of its records.
    private static var sealedOverheadDivisor: Int { 32 }

    /// The plaintext that fills one pooled block when it is encrypted. The more connections share
    /// the segment's bytes, the smaller the block.
    private static func sealedMax(of segment: OutputSegment) -> Int {
        let share = sealedSharedBytes / SharedBlock(address: segment.shared).references
        let block = BlockPool.capacity(holding: min(max(share, sealedBlockMin), sealedBlockMax))
        return block - block / sealedOverheadDivisor
    }

    /// Encrypts one block's worth of bytes at a time. A large payload is a single segment, and the
    /// engine's output buffer is bounded.
    private func sealParts(
        _ bytes: UnsafeRawBufferPointer, _ record: UnsafeMutablePointer<ConnectionRecord>
    ) -> Bool {
        var start = 0
        while start < bytes.count {
            let end = min(start + Self.sealedBlockMax, bytes.count)
            let part = UnsafeRawBufferPointer(rebasing: bytes[start..<end])
            guard tls.seal(record.pointee.stageSlot, part) else { return false }
            if tls.output.count >= Self.sealedBlockMax { _ = takeSealed(record) }
            start = end
        }
        return true
    }

    /// Splits the chain after its encrypted part and returns the first plaintext segment.
    private func detachPlain(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Int32 {
        var last: Int32 = -1
        var next = record.pointee.outputHead
        while next >= 0, segments[pointer: next].pointee.isSealed {
            last = next
            next = segments[pointer: next].pointee.next
        }
        if last >= 0 {
            segments[pointer: last].pointee.next = -1
        } else {
            record.pointee.outputHead = -1
        }
        record.pointee.outputTail = last
        return next
    }

    /// Queues the output that the engine produced while reading (an alert or handshake data). It is
    /// inserted before the plaintext part, whose last segment may be claimed. Returns false if
    /// there is no such output.
    private func queueEngineOutput(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        guard tls.output.count > 0 else { return false }
        let tail = record.pointee.outputTail
        let plain = detachPlain(record)
        let isTaken = takeSealed(record)
        if plain >= 0 {
            segments[pointer: record.pointee.outputTail].pointee.next = plain
            record.pointee.outputTail = tail
        }
        return isTaken
    }

    /// Appends the engine's output to the chain, which must have no plaintext part. Returns false
    /// if there is no output.
    private func takeSealed(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        guard tls.output.count > 0 else { return false }
        appendSealed(tls.output, to: record)
        tls.clearOutput()
        return true
    }

    /// Appends bytes that are sent as they are. They must not be empty.
    @inline(__always)
    private func appendSealed(
        _ bytes: UnsafeRawBufferPointer, to record: UnsafeMutablePointer<ConnectionRecord>
    ) {
        let count = bytes.count
        let block = pool.take(atLeast: count)
        let base = block.baseAddress.unsafelyUnwrapped
        base.copyMemory(from: bytes.baseAddress.unsafelyUnwrapped, byteCount: count)
        link(
            record,
            OutputSegment(
                base: base, start: 0, end: Int32(count), capacity: Int32(count), next: -1,
                spare: -1, isOwner: true, isSealed: true, shared: 0))
        record.pointee.outputCount += count
        // Encryption makes the output longer, so it may cross the high watermark.
        if record.pointee.outputCount > options.outputHigh {
            record.pointee.flags.insert(.aboveHigh)
        }
    }

    /// Returns true if the first bytes of a connection get `ListenerOptions.plainTextRefusal`.
    func refusesPlainText(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Bool {
        let record = table[index]
        guard (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(bytes[0]),
            let text = listeners[Int(record.pointee.listener)].plainTextRefusal
        else { return false }
        Array(text.utf8).withUnsafeBytes { appendSealed($0, to: record) }
        record.pointee.flags.insert(.lingers)
        beginClose(index, .handshakeFailed("TLS: the peer sent plain text"), flush: true)
        return true
    }

    private func markDirtyUnlessSending(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ id: ConnectionID
    ) {
        if !record.pointee.flags.contains(.writeBlocked) {
            markDirty(record, id)
        }
    }

    /// Queues close_notify after all other output. A failed session encrypts nothing more, so its
    /// alert is the last thing that the peer receives.
    func sendCloseNotify(_ index: Int32) {
        let record = table[index]
        if hasPlain(record) { _ = sealPlain(record) }
        // `sealOutput` calls this again after the last plaintext.
        guard !hasPlain(record) else { return }
        tls.shutDown(record.pointee.stageSlot)
        _ = takeSealed(record)
    }

    func endSession(_ index: Int32) {
        if table[index].pointee.stage == .handshake { leaveHandshakeQueue(index) }
        tls.close(table[index].pointee.stageSlot)
    }

    // MARK: Handler queries

    /// The certificate that the peer has proved it owns. Nil if the peer presented none or the
    /// connection does not use TLS.
    package func peerCertificate(of connection: ConnectionID) -> PeerCertificate? {
        sealedSlot(of: connection).flatMap { tls.peerCertificate($0) }
    }

    /// The DER of that certificate, for a fraction of its cost.
    package func encodedPeerCertificate(of connection: ConnectionID) -> [UInt8]? {
        sealedSlot(of: connection).flatMap { tls.encodedPeerCertificate($0) }
    }

    /// The fingerprints of each CA in its verified chain, nearest first. Call it before any input.
    package func peerAuthorities(of connection: ConnectionID) -> [[UInt8]] {
        sealedSlot(of: connection).map { tls.peerAuthorities($0) } ?? []
    }

    private func sealedSlot(of connection: ConnectionID) -> Int32? {
        table.find(connection).flatMap { $0.pointee.stage == .sealed ? $0.pointee.stageSlot : nil }
    }

    /// Whether OpenSSL will keep the state of a TLS connection from which data has been read.
    package func staysWithOpenSSL(_ connection: ConnectionID) -> Bool {
        guard let record = table.find(connection), record.pointee.stage == .sealed
        else { return false }
        return !tls.isCompact(record.pointee.stageSlot)
    }

    /// The parameters negotiated in a TLS connection's handshake.
    package func tlsParameters(of connection: ConnectionID) -> TLSNegotiatedParameters? {
        guard let record = table.find(connection), record.pointee.stage == .sealed
        else { return nil }
        return tls.agreement(record.pointee.stageSlot)
    }

    /// The ticket of an outgoing TLS connection from which data has been read.
    package func tlsTicket(of connection: ConnectionID) -> TLSTicket? {
        sealedSlot(of: connection).flatMap { tls.ticket($0) }
    }

    /// This loop's TLS counters.
    package var tlsCounters: TLSCounters { tls.counters }
}
