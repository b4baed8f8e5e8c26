import Base

/// Disconnects clients whose certificates a reload has revoked.
///
/// Parsing and verifying a chain takes up to a millisecond, so the loop walks its connection table
/// in slices. A pause follows each slice, because a message and its response take several turns,
/// and must not wait for a slice in each of them.
extension EventLoop {
    /// A slice ends with the first verification that completes after this time.
    private static var recheckSlice: Duration { .milliseconds(1) }
    private static var recheckPause: Duration { .milliseconds(1) }
    private static var connectionsPerSlice: Int { 4_096 }

    func beginCertificateRecheck() {
        let hasTimer = certificateWalk.isRunning
        certificateWalk.begin()
        if !hasTimer { recheckCertificates() }
    }

    /// Runs one slice.
    func recheckCertificates() {
        let end = Self.clock + Self.recheckSlice
        for _ in 0..<Self.connectionsPerSlice {
            guard let index = certificateWalk.takeCell(of: table.highWater) else { return }
            let record = table[index]
            let isOpen = record.pointee.flags.intersection([.live, .closing]) == .live
            if isOpen, record.pointee.stage == .sealed, recheckCertificate(index) != .notNeeded,
                Self.clock >= end
            {
                break
            }
        }
        _ = timers.schedule(
            at: Self.clock + Self.recheckPause, token: 0, kind: TimerKind.certificates.rawValue)
    }

    /// Checks one open connection at once. Returns false if that has closed it.
    package func recheckCertificate(of connection: ConnectionID) -> Bool {
        if findOpen(connection)?.pointee.stage == .sealed {
            _ = recheckCertificate(connection.index)
        }
        return isOpen(connection)
    }

    /// Closes the connection if its listener no longer accepts its certificate.
    func recheckCertificate(_ index: Int32) -> TLSEngine.Recheck {
        let record = table[index]
        guard !record.pointee.flags.contains(.outgoing),
            let store = listeners[Int(record.pointee.listener)].tls
        else { return .notNeeded }
        let result = tls.recheck(record.pointee.stageSlot, against: store.current)
        if case .refused(let reason) = result {
            let label = tls.peerCertificate(record.pointee.stageSlot).map { " (\($0.label))" } ?? ""
            beginClose(index, .handshakeFailed("TLS: " + reason + label), flush: false)
        }
        return result
    }
}
