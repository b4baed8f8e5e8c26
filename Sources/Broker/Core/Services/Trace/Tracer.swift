import Base
import MQTT
import NodeAPI
import Policy

/// The traces of one worker. It decodes the bytes that connections read and write, apart from the
/// message path, so a trace does not change how packets are handled.
///
/// ```
///   Worker.receive -------> received --\
///   OutputWriter.settle --> sent -------+--> Trace --> read
///   drops, closes --------> events ----/
/// ```
/// A client's tenant is known only after authentication. Until then its records are held, so that
/// no trace shows the client of another tenant.
///
/// Confined to one loop. A worker has a tracer only while it has a trace; see `DiagnosticLimits`.
final class Tracer {
    /// A connection whose tenant is not known yet.
    private struct Unidentified {
        /// The hash of the whole client ID in its CONNECT, and the shortened text.
        var clientIDHash: UInt64 = 0
        var clientID = ""
        var records: [TraceRecord] = []
    }

    private struct OpenPublish: Hashable {
        let connection: UInt32
        let isInbound: Bool
        let packetID: UInt16
    }

    private var traces: [Trace] = []
    /// Those that still record: packets and events, or routed messages.
    private var running: [Trace] = []
    private var watches: [Trace] = []
    private var now: Instant
    private var milliseconds: UInt64
    private let tenantName: (TenantSlot) -> TenantName?
    // The keys of these tables are session generations.
    private var unidentified: [UInt32: Unidentified] = [:]
    /// Bytes at the start of the input that are recorded, but that the worker has not consumed.
    private var recordedInput: [UInt32: Int] = [:]
    /// The topics of recorded publishes, so that a trace of a topic shows their acknowledgements.
    private var openPublishes: [OpenPublish: [UInt8]] = [:]

    init(now: Instant, wallTime: WallTime, tenantName: @escaping (TenantSlot) -> TenantName?) {
        self.now = now
        milliseconds = wallTime.milliseconds
        self.tenantName = tenantName
    }

    // MARK: Life cycle

    /// Sets the time and ends the traces that are due. Returns false if no trace is left.
    func advance(now: Instant, wallTime: WallTime) -> Bool {
        self.now = now
        milliseconds = wallTime.milliseconds
        func isAbandoned(_ trace: Trace) -> Bool {
            now - trace.lastRead > DiagnosticLimits.traceIdleTime
        }
        traces.removeAll(where: isAbandoned)
        running.removeAll { now >= $0.end || isAbandoned($0) }
        watches.removeAll { now >= $0.end || isAbandoned($0) }
        return !traces.isEmpty
    }

    var watchedTenants: [TenantName] { watches.map(\.name.tenant) }

    func start(
        _ name: TraceName, _ options: TraceOptions, isWatch: Bool = false
    ) -> DiagnosticResponse.Outcome {
        guard name.mayReadPayloads || !options.hasPayloads else { return .payloadsForbidden }
        let active = running + watches
        guard active.count < DiagnosticLimits.tracesMax,
            active.count(where: { $0.name.tenant == name.tenant })
                < DiagnosticLimits.tracesPerTenant
        else { return .tooManyTraces }
        let trace = Trace(name, options, now: now)
        traces.append(trace)
        if isWatch { watches.append(trace) } else { running.append(trace) }
        return .done
    }

    func read(_ name: TraceName) -> DiagnosticResponse.Outcome {
        withTrace(name) { .records($0.take(now: now)) }
    }

    func stop(_ name: TraceName) -> DiagnosticResponse.Outcome {
        withTrace(name) { trace in
            traces.removeAll { $0 === trace }
            running.removeAll { $0 === trace }
            watches.removeAll { $0 === trace }
            return .done
        }
    }

    private func withTrace(
        _ name: TraceName, _ body: (Trace) -> DiagnosticResponse.Outcome
    ) -> DiagnosticResponse.Outcome {
        guard let trace = traces.first(where: { $0.name.id == name.id }),
            trace.name.tenant == name.tenant, name.maySeeAllTenants || !trace.name.maySeeAllTenants
        else { return .noTrace }
        return name.mayReadPayloads || !trace.options.hasPayloads ? body(trace) : .payloadsForbidden
    }

    // MARK: Messages

    /// Records an accepted message of any origin, whose receivers have been determined.
    @inline(never)
    func routed(_ message: borrowing Message) {
        let tenant = tenantName(message.tenant)
        for trace in watches where trace.name.tenant == tenant {
            trace.watch(message, at: milliseconds)
        }
    }

    // MARK: Packets

    /// Records the complete packets of a connection's input, before the worker handles them.
    @inline(never)
    func received(_ bytes: UnsafeRawBufferPointer, _ session: SessionHandle) {
        guard let selected = select(session) else { return }
        let start = recordedInput[session.pointee.generation] ?? 0
        var reader = TracedPacketReader(bytes, from: start, session, isInbound: true)
        while let packet = reader.next() { add(packet, session, selected) }
        recordedInput[session.pointee.generation] = reader.offset
    }

    /// The worker has consumed `count` bytes of the input. It will pass the rest in again.
    @inline(never)
    func consumed(_ count: Int, _ session: SessionHandle) {
        guard let recorded = recordedInput[session.pointee.generation] else { return }
        recordedInput[session.pointee.generation] = recorded > count ? recorded - count : nil
    }

    /// Records a connection's output. `shared` is the payload of the last packet, if it is sent by
    /// reference.
    @inline(never)
    func sent(
        _ bytes: UnsafeRawBufferPointer, shared: UnsafeRawBufferPointer, _ session: SessionHandle
    ) {
        guard let selected = select(session) else { return }
        var reader = TracedPacketReader(bytes, from: 0, session, isInbound: false)
        reader.sharedPayload = shared
        while let packet = reader.next() { add(packet, session, selected) }
    }

    /// Returns the traces that select the connection, or nil if its packets need not be decoded.
    private func select(_ session: SessionHandle) -> [Trace]? {
        let address = session.pointee.peerAddress
        guard session.pointee.isIdentified else {
            let mayBeSelected = running.contains { $0.options.selects(address: address) }
            return mayBeSelected ? [] : nil
        }
        let selected = running.filter {
            $0.options.selects(clientID: session.pointee.names.clientID)
                && $0.options.selects(address: address)
                && $0.name.tenant == tenantName(session.pointee.tenant)
        }
        if !unidentified.isEmpty,
            let held = unidentified.removeValue(forKey: session.pointee.generation)
        {
            for record in held.records {
                add(record, String(shortening: session.pointee.names.clientID), session, selected)
            }
        }
        return selected.isEmpty ? nil : selected
    }

    private func add(_ packet: TracedPacket, _ session: SessionHandle, _ selected: [Trace]) {
        guard session.pointee.isIdentified else { return hold(packet, session) }
        let open = packet.flow.map {
            OpenPublish(
                connection: session.pointee.generation, isInbound: $0.isInbound,
                packetID: $0.packetID)
        }
        let topic = packet.topic ?? open.flatMap { openPublishes[$0] }
        if let open, packet.type == .publish || packet.type == .puback || packet.type == .pubcomp {
            openPublishes[open] = nil
        }
        for trace in selected where Self.selects(trace, topic: topic) {
            let isAdded = trace.add(at: milliseconds) {
                var record = packet.record(session)
                record.milliseconds = milliseconds
                record.clientID = String(shortening: session.pointee.names.clientID)
                record.peer = Self.peer(session)
                record.topic = String(shortening: topic ?? [])
                return record
            }
            guard isAdded, let open, packet.type == .publish else { continue }
            if openPublishes.count >= DiagnosticLimits.openPublishesMax { openPublishes = [:] }
            openPublishes[open] = topic
        }
    }

    private func hold(_ packet: TracedPacket, _ session: SessionHandle) {
        let key = session.pointee.generation
        guard
            unidentified[key] != nil
                || unidentified.count < DiagnosticLimits.unidentifiedConnections
        else { return }
        var held = unidentified[key] ?? Unidentified()
        guard held.records.count < DiagnosticLimits.packetsPerUnidentified else { return }
        if let clientID = packet.clientID, held.records.isEmpty {
            held.clientIDHash = BucketHash.hash(clientID)
            held.clientID = String(shortening: clientID)
        }
        var record = packet.record(session)
        record.milliseconds = milliseconds
        record.topic = String(shortening: packet.topic ?? [])
        held.records.append(record)
        unidentified[key] = held
    }

    /// Adds a record that has been built already.
    private func add(
        _ built: TraceRecord, _ clientID: String, _ session: SessionHandle, _ selected: [Trace]
    ) {
        var record = built
        record.clientID = clientID
        record.peer = Self.peer(session)
        for trace in selected where Self.selects(trace, topic: Array(record.topic.utf8)) {
            trace.add(at: milliseconds) { record }
        }
    }

    private static func selects(_ trace: Trace, topic: [UInt8]?) -> Bool {
        (topic ?? []).withUnsafeBytes { trace.options.selects(topic: $0) }
    }

    private static func peer(_ session: SessionHandle) -> String {
        PeerName.text(session.pointee.peerAddress, session.pointee.peerPort)
    }

    // MARK: Events

    /// Records why a connection ends. A client that was never authenticated belongs to no tenant,
    /// so it is shown only to callers who may see all tenants.
    func closing(_ session: SessionHandle, _ event: Event, _ cause: EventCause?) {
        guard var selected = select(session) else { return }
        var clientID = String(shortening: session.pointee.names.clientID)
        var records: [TraceRecord] = []
        if !session.pointee.isIdentified {
            let held = unidentified.removeValue(forKey: session.pointee.generation)
            (clientID, records) = (held?.clientID ?? "", held?.records ?? [])
            selected = running.filter { trace in
                let hash = trace.options.clientID.map { BucketHash.hash($0) }
                return trace.name.maySeeAllTenants && (hash == nil || hash == held?.clientIDHash)
                    && trace.options.selects(address: session.pointee.peerAddress)
            }
        }
        var parts = [event.kind.name]
        parts += event.fields.map { "\($0.name)=\(String(shortening: $0.value.logText.utf8))" }
        if let cause = cause ?? event.standardCause { parts.append("(\(cause.text))") }
        var closed = TraceRecord(.event, "CLOSED", detail: parts.joined(separator: " "))
        closed.milliseconds = milliseconds
        for record in records + [closed] { add(record, clientID, session, selected) }
    }

    /// Called when the session's cell is freed.
    func forget(_ session: SessionHandle) {
        unidentified[session.pointee.generation] = nil
        recordedInput[session.pointee.generation] = nil
    }

    @inline(never)
    func dropped(_ reason: DropReason, _ tenant: TenantSlot, count: Int, _ build: () -> EventRecord)
    {
        let candidates = running.filter { $0.name.tenant == tenantName(tenant) }
        guard !candidates.isEmpty else { return }
        let event = build()
        let details = DroppedMessages(
            event.event, reason: reason, count: count, isClientMessage: false)
        let (clientID, peer) = (event.subject?.clientID ?? "", event.subject?.peer ?? "")
        let role = details.isOfSubscriber ? "subscriber" : "publisher"
        let cause = (event.cause ?? reason.cause).text
        var record = TraceRecord(
            .event, "DROPPED",
            detail: "reason=\(reason.name) count=\(count) role=\(role) (\(cause))")
        record.milliseconds = milliseconds
        record.clientID = String(shortening: clientID.utf8)
        record.peer = peer
        record.topic = String(shortening: (details.topic ?? "").utf8)
        for trace in candidates
        where trace.name.tenant.text == event.tenant
            && trace.options.selects(clientID: clientID.utf8)
            && trace.options.selects(address: IPAddress(peer: peer))
            && Self.selects(trace, topic: details.topic.map { Array($0.utf8) })
        {
            trace.add(at: milliseconds) { record }
        }
    }
}

extension Session {
    /// Whether authentication has set the session's tenant and names.
    var isIdentified: Bool { !names.clientID.isEmpty }
}
