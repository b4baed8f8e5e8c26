import Base

/// The pipeline stage that reads a connection's PROXY header.
extension EventLoop {
    func beginProxy(_ index: Int32, _ arrival: Arrival) {
        table[index].pointee.stageSlot = arrivals.insert(arrival)
        let number = Int(table[index].pointee.listener)
        if listeners[number].proxy?.trusts(arrival.peer.ip) == true { return }
        guard listeners[number].untrustedPeers.admits(now: arrival.takenAt) else {
            return refuseUntrusted(index, arrival.peer)
        }
        timers.cancel(table[index].pointee.deadline)
        table[index].pointee.deadline = timers.schedule(
            at: now + UntrustedPeerGrace.time, token: table.id(of: index).rawValue,
            kind: TimerKind.connection.rawValue)
    }

    private func refuseUntrusted(_ index: Int32, _ peer: PeerAddress) {
        // Without the port, so that the log recognizes repetitions.
        let address = peer.ip?.description ?? "\(peer)"
        let reason = "\(address) may not send a PROXY header: not in a trusted network"
        beginClose(index, .handshakeFailed(reason), flush: false)
    }

    func ingestProxy(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        let listener = listeners[Int(table[index].pointee.listener)]
        guard let proxy = listener.proxy else { return bytes.count }
        let peer = arrivals[pointer: table[index].pointee.stageSlot].pointee.peer
        guard proxy.trusts(peer.ip) else {
            refuseUntrusted(index, peer)
            return bytes.count
        }
        let raw = UnsafeRawBufferPointer(bytes)
        switch ProxyDecoder.decode(RawSpan(_unsafeBytes: raw), proxy) {
        case .needMore:
            return 0
        case .refused(let fault):
            beginClose(index, .handshakeFailed("PROXY header: \(fault)"), flush: false)
            return bytes.count
        case .complete(let consumed, let source):
            applyAddresses(index, source)
            let header = UnsafeRawBufferPointer(rebasing: raw[..<consumed])
            if let refusal = takeCertificate(index, header, source, proxy.certificates) {
                beginClose(index, refusal, flush: false)
                return bytes.count
            }
            passProxy(index, sealed: listener.tls != nil)
            let rest = UnsafeMutableRawBufferPointer(rebasing: bytes[consumed...])
            if rest.isEmpty || table[index].pointee.flags.contains(.closing) { return bytes.count }
            if table[index].pointee.flags.contains(.paused) { return consumed }
            return consumed + ingest(index, rest)
        }
    }

    private func applyAddresses(_ index: Int32, _ source: ProxySource) {
        let slot = table[index].pointee.stageSlot
        switch source {
        case .socket: break
        case .unix: arrivals[pointer: slot].pointee.peer = .unix
        case .address(let peer, let destination):
            arrivals[pointer: slot].pointee.peer = peer
            arrivals[pointer: slot].pointee.local = destination
        }
    }

    /// Keeps the name of a certificate that the proxy has verified. Returns a reason if the
    /// connection must be closed.
    private func takeCertificate(
        _ index: Int32, _ header: UnsafeRawBufferPointer, _ source: ProxySource,
        _ wanted: ClientCertificates
    ) -> CloseReason? {
        guard wanted != .none else { return nil }
        switch ProxyDecoder.certificate(in: RawSpan(_unsafeBytes: header)) {
        case .verified(let name):
            arrivals[pointer: table[index].pointee.stageSlot].pointee.proxiedCommonName = name
            return nil
        case .unusable(let problem): return .handshakeFailed("PROXY header: " + problem)
        case .absent:
            guard wanted == .required else { return nil }
            // The proxy's own health check has no certificate, which is not an error.
            if source == .socket { return .closedByUs }
            return .handshakeFailed(
                "PROXY header: no client certificate, which proxyCertificate requires")
        }
    }

    /// Moves the connection to its next stage.
    private func passProxy(_ index: Int32, sealed: Bool) {
        let slot = table[index].pointee.stageSlot
        table[index].pointee.stageSlot = -1
        let wasAdmitted = table[index].pointee.flags.contains(.admitted)
        guard wasAdmitted || admitted(index, peer: arrivals[pointer: slot].pointee.peer) else {
            arrivals.remove(slot)
            return
        }
        if sealed {
            beginHandshake(index, slot)
        } else {
            table[index].pointee.stage = .open
            announce(index, arrival: slot)
        }
    }
}
