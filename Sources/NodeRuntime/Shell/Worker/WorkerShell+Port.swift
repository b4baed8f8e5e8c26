import Base
import Broker
import EventLoops
import KV
import MQTT
import NodeAPI
import Policy
import WebSocket

/// Implements `WorkerPort`, the operations that Core requests: output, input, access control and
/// metrics.
extension WorkerShell {
    @inline(__always)
    func id(_ connection: ConnectionKey) -> ConnectionID {
        ConnectionID(rawValue: connection.rawValue)
    }

    func claimOutput(
        _ connection: ConnectionKey, atLeast count: Int
    ) -> UnsafeMutableRawBufferPointer {
        guard stageOf(connection) >= 0 else {
            return withLoop { $0.claimOutput(id(connection), atLeast: count) }
        }
        // Reserve room for the largest frame header before the packets. They are moved forward if
        // the actual header is shorter.
        let header = FrameEncoder.headerBytesMax
        let room = loop.claimOutput(id(connection), atLeast: count + header)
        return UnsafeMutableRawBufferPointer(rebasing: room[header...])
    }

    func commitOutput(
        _ connection: ConnectionKey, _ start: UnsafeMutableRawPointer, _ count: Int,
        sharedCount: Int
    ) {
        guard stageOf(connection) >= 0, count > 0 else {
            withLoop { $0.commitOutput(id(connection), count) }
            return
        }
        webSocketOutput.commitFrames(
            id(connection), start, count, sharedCount: sharedCount, on: loop)
    }

    func appendShared(_ connection: ConnectionKey, _ block: SharedBlock, _ part: Range<Int>) {
        loop.appendShared(id(connection), block, part)
    }

    func sendNow(_ connection: ConnectionKey, _ bytes: UnsafeRawBufferPointer) -> Int {
        withLoop { $0.sendNow(id(connection), bytes) }
    }

    func outputCount(_ connection: ConnectionKey) -> Int {
        withLoop { $0.outputCount(id(connection)) }
    }

    func stalledOutputBytes(_ connection: ConnectionKey) -> Int? {
        withLoop { $0.stalledOutputBytes(id(connection)) }
    }

    func kernelOutputCount(_ connection: ConnectionKey) -> Int {
        loop.kernelOutputCount(id(connection))
    }

    func watchOutput(_ connection: ConnectionKey) { loop.watchOutput(id(connection)) }

    func openGap(_ connection: ConnectionKey, count: Int) {
        loop.openGap(id(connection), count: count)
    }

    func isGapNext(_ connection: ConnectionKey) -> Bool { loop.isGapNext(id(connection)) }

    func fillGap(_ connection: ConnectionKey, _ bytes: UnsafeRawBufferPointer, bufferedMax: Int)
        -> Int
    {
        loop.fillGap(id(connection), bytes, bufferedMax: bufferedMax)
    }

    func close(_ connection: ConnectionKey, afterFlush: Bool) {
        let stage = stageOf(connection)
        if stage >= 0, stages[pointer: stage].pointee.isOpen {
            stages[pointer: stage].pointee.isOpen = false
            // Do not use `control`, which may hold responses to the frames currently being handled.
            var close = ByteWriter(capacity: 8)
            FrameEncoder.appendClose(.normal, to: &close)
            loop.append(id(connection), close.bytes)
        }
        loop.close(id(connection), afterFlush: afterFlush)
    }

    func pauseInput(_ connection: ConnectionKey) { withLoop { $0.pauseReading(id(connection)) } }

    func resumeInput(_ connection: ConnectionKey) { withLoop { $0.resumeReading(id(connection)) } }

    func tlsBytes(ofListener listener: UInt16, isCompact: Bool) -> Int {
        guard listeners[Int(listener)].usesTLS else { return 0 }
        return isCompact ? TLSCounters.compactSessionBytes : TLSCounters.sessionBytes
    }

    func staysWithOpenSSL(_ connection: ConnectionKey) -> Bool {
        loop.staysWithOpenSSL(id(connection))
    }

    func hasPeerClosed(_ connection: ConnectionKey) -> Bool { loop.hasPeerClosed(id(connection)) }

    func deferInput(_ connection: ConnectionKey, _ isDeferred: Bool) {
        loop.deferInput(id(connection), isDeferred)
    }

    func acknowledgeSegments(_ connection: ConnectionKey) {
        loop.acknowledgeSegments(id(connection))
    }

    func hasUnreadInput(_ connection: ConnectionKey) -> Bool { loop.hasUnreadInput(id(connection)) }

    func setInputLimit(_ connection: ConnectionKey, _ byteCount: Int) {
        // A WebSocket's input also holds the frame headers between the pieces of a packet, at most
        // a quarter of its size.
        let room = stageOf(connection) < 0 ? 0 : byteCount / 4 + FrameDecoder.rawBytesMax
        withLoop { $0.setInputLimit(id(connection), byteCount + room + FixedHeader.sizeMax) }
    }

    func nodeWasFenced() {
        if worker.isRecovering { return options.hasRecovered() }
        guard let range = worker.client.rangeWithLostWrites else { return options.nodeWasFenced() }
        options.mustRejoin("the stores have gone back: \(range.name) has lost acknowledged writes")
    }

    func backlog(to address: WorkerAddress) -> Int {
        address.node == options.node
            ? loop.mailBacklog(to: address.worker)
            : links?.backlog(to: address.node) ?? 0
    }

    func mailInTransit(to address: WorkerAddress) -> Int {
        address.node == options.node
            ? loop.mailInTransit(to: address.worker)
            : links?.backlog(to: address.node) ?? 0
    }

    // MARK: Access

    func permissions(for client: ClientIdentity) -> Permissions {
        access.permissions(for: client)
    }

    var hasCurrentAccessRules: Bool { options.configurationStore.isCurrent }

    var authoriserEpoch: UInt64 { access.authoriserEpoch }

    func restrictedTenants(since epoch: UInt64) -> [TenantName]? {
        access.restrictedTenants(since: epoch)
    }

    func restrictedNames(since epoch: UInt64) -> [RestrictedName]? {
        access.restrictedNames(since: epoch)
    }

    func authorize(
        _ action: AccessAction, of client: ClientIdentity, token: UInt64
    ) -> AccessVerdict? {
        access.authorize(action, of: client, worker: loop.worker, token: token)
    }

    func authenticate(_ request: AuthenticationRequest, token: UInt64) -> AuthenticationResult? {
        access.authenticate(request, worker: loop.worker, token: token)
    }

    func continueAuthentication(
        _ exchange: any AuthenticationExchange, _ data: [UInt8], token: UInt64
    ) -> AuthenticationResult? {
        access.continueAuthentication(exchange, data, worker: loop.worker, token: token)
    }

    // MARK: Admin requests and metrics

    func describe(_ connection: ConnectionKey, listener: UInt16) -> ConnectionDetails {
        ConnectionDetails(
            peer: loop.peerAddress(of: id(connection))?.description ?? "",
            listener: listenerName(listener), isWebSocket: stageOf(connection) >= 0)
    }

    func certificate(of connection: ConnectionKey) -> CertificateSummary? {
        loop.peerCertificate(of: id(connection)).map {
            CertificateSummary(
                sha256: $0.fingerprint, serial: $0.serial, issuer: $0.issuer,
                expiresAt: $0.expiresAtSeconds * 1_000)
        }
    }

    func encodedCertificate(of connection: ConnectionKey) -> [UInt8]? {
        loop.encodedPeerCertificate(of: id(connection))
    }

    func listenerName(_ listener: UInt16) -> String {
        Int(listener) < listeners.count ? listeners[Int(listener)].name : ""
    }

    func sendAdminResponse(_ ticket: UInt64, _ response: [UInt8]) {
        options.adminGateway?.complete(ticket, response)
    }

    func sendPublishOutcome(_ ticket: UInt64, _ outcome: AdminPublishOutcome) {
        options.adminGateway?.complete(ticket, with: .published(outcome))
    }

    func takeCall(_ ticket: UInt64) -> ((any NodeControl) -> Void)? {
        options.adminGateway?.calls.take(ticket)
    }

    func connectorReport(of queue: [UInt8]) -> [UInt8] {
        options.adminGateway?.connectors.report(of: queue) ?? []
    }

    func journal(_ topic: JournalEntry.Topic) -> NodeJournal? { options.adminGateway?[topic] }

    var accessInspector: AccessInspector? { options.adminGateway?.inspector }

    func fill(_ snapshot: inout MetricsSnapshot) {
        if loop.worker == WorkerIndex(0) { fillNodeCounters(&snapshot) }
        let counters = loop.counters
        snapshot[.turns] = counters.turns
        snapshot[.turnNanosecondsAverage] = counters.turnAverage
        snapshot[.turnNanosecondsLongest] = counters.turnLongest
        snapshot[.reads] = counters.reads
        snapshot[.sends] = counters.sends
        snapshot[.wakes] = counters.wakes
        snapshot[.pauses] = counters.pauses
        snapshot[.mailDeferred] = counters.mailDeferred
        snapshot[.acceptPauses] = counters.acceptPauses
        snapshot[.connectionsRefused] = counters.refused
        snapshot[.tlsHandshakes] = UInt64(loop.tlsCounters.handshakes)
        snapshot[.tlsResumptions] = UInt64(loop.tlsCounters.resumed)
        snapshot[.tlsCompactConnections] = UInt64(loop.tlsCounters.compact)
        snapshot[.tlsHandshakesWaiting] = UInt64(loop.waitingHandshakeCount)
        snapshot[.loopsCarried] = loop.isCarried ? 1 : 0
        snapshot[.poolBytesInUse] = UInt64(clamping: counters.poolInUse)
        snapshot[.poolBytesKept] = UInt64(clamping: counters.poolKept)
        fillMemory(&snapshot)
        fillNode(&snapshot)
    }

    /// These counters belong to the node, so only one loop reports them.
    private func fillNodeCounters(_ snapshot: inout MetricsSnapshot) {
        snapshot[.carrierChanges] = loop.carrierChanges
        let counters = options.platformEvents.counters
        snapshot[.topicEventsPublished] = counters[.topicPublished]
        snapshot[.topicEventsDiscarded] = counters[.topicDiscarded]
        for (slot, reading) in options.adminGateway?.serviceMetrics.slots ?? [:] {
            snapshot[MetricID(slot)] = reading.value
        }
    }

    private func fillMemory(_ snapshot: inout MetricsSnapshot) {
        let memory = loop.memory
        snapshot[.memoryConnections] = UInt64(memory.connections)
        snapshot[.memoryTimers] += UInt64(memory.timers)
        snapshot[.memoryBlocksUsed] = UInt64(clamping: memory.blocksUsed)
        snapshot[.memoryBlocksKept] = UInt64(clamping: memory.blocksKept)
        snapshot[.memoryReceiveBuffers] = UInt64(memory.receiveBuffers)
        snapshot[.memoryMail] = UInt64(selfMailBytes)
    }
}
