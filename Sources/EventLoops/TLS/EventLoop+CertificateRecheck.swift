import Base

/// Disconnects clients whose certificates a reload has revoked.
///
/// Parsing and verifying a chain takes up to a millisecond, so the loop walks its connection table
/// in slices. A timer carries the index at which the next slice starts.
extension EventLoop {
    /// The maximum number of chains verified, and of connections examined, in one slice.
    private static var verificationsPerSlice: Int { 4 }
    private static var connectionsPerSlice: Int32 { 4_096 }

    func recheckCertificates(from start: Int32) {
        let end = min(table.highWater, start + Self.connectionsPerSlice)
        var budget = Self.verificationsPerSlice
        var index = start
        while index < end, budget > 0 {
            let record = table[index]
            let isOpen = record.pointee.flags.intersection([.live, .closing]) == .live
            if isOpen, record.pointee.stage == .sealed, recheckCertificate(index) != .notNeeded {
                budget -= 1
            }
            index += 1
        }
        guard index < table.highWater else { return }
        _ = timers.schedule(
            at: now + .milliseconds(1), token: UInt64(index), kind: TimerKind.certificates.rawValue)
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
