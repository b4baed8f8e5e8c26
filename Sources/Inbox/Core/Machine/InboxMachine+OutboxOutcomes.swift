import Base
import RangeAPI

/// Records the outcome of a QoS 2 publish's fan-out, which determines the PUBREC for its publisher.
///
/// The outcome is committed before it is sent to the publisher. A publisher that reconnects and
/// resends the message therefore gets the same response, and no subscriber gets the message twice.
extension InboxMachine {
    func putInbound(_ index: Int32, _ inbound: SessionExtras.Inbound, _ output: MachineOutput) {
        beginKey(index, .inbound)
        key.append(bigEndian: inbound.packetID)
        beginValue()
        value.append(bigEndian: inbound.sequence)
        let hasFingerprint = inbound.fingerprint != .unknown
        if inbound.refusal != .never || hasFingerprint { value.append(inbound.refusal.rawValue) }
        if hasFingerprint { value.append(bigEndian: inbound.fingerprint.rawValue) }
        put(output)
    }

    func removeInbound(_ index: Int32, at position: Int, _ output: MachineOutput) {
        beginKey(index, .inbound)
        key.append(bigEndian: extras(index).inbound.remove(at: position).packetID)
        delete(output)
    }

    /// Makes room for packet ids by forgetting old refusals.
    func evictOldRefusals(_ index: Int32, _ output: MachineOutput) {
        let extras = extras(index)
        for (position, inbound) in extras.inbound.enumerated().reversed()
        where inbound.refusal == .refused
            && inbound.sequence + InboxLimits.refusalsKept < extras.outboxNext
        {
            removeInbound(index, at: position, output)
        }
    }

    /// Records that an outbox entry has been fanned out. The leader notifies the publisher's
    /// connection.
    func recordOutcome(
        _ index: Int32, _ sequence: UInt64, isQueueFull: Bool, keyed: KeyedPublishState?,
        _ output: MachineOutput
    ) {
        let session = sessions[index]
        guard let extras = session.pointee.extras, extras.isInOutbox(sequence) else { return }
        if let state = isQueueFull ? .queueFull : keyed {
            recordKeyedOutcome(index, sequence, state, output)
        }
        var outcome = OutboxOutcome(sequence: sequence, state: .accepted)
        if isQueueFull, let at = extras.inbound.firstIndex(where: { $0.sequence == sequence }),
            extras.inbound[at].refusal == .possible
        {
            extras.inbound[at].refusal = .refused
            putInbound(index, extras.inbound[at], output)
            outcome.state = .refused
        }
        guard leaderTerm != nil, session.pointee.isConnected,
            session.pointee.limits.policy == .backpressure
        else { return }
        let connection = connections[pointer: session.pointee.connection].pointee
        output.sendBuffer.send(.outboxOutcome, to: connection.address) { writer in
            writer.append(bigEndian: connection.token)
            outcome.encode(into: &writer)
        }
    }

    /// Responds to the query of a retained message that must not overtake another client's will.
    func pendingWills(
        _ tenant: [UInt8], bucket: UInt16, _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        if !workSummary.wills.isCounting {
            workSummary.wills.beginCounting()
            for index in work where hasWills(index) {
                let session = sessions[index]
                let count = extras(index).outbox.count { $0.willNumber > 0 }
                workSummary.wills.add(
                    count, tenant: session.pointee.tenant, bucket: session.pointee.bucket)
            }
        }
        var outcome = OutboxOutcome.willsPublished
        if let tenant = tenants.find(tenant),
            workSummary.wills.contains(tenant: tenant, bucket: bucket)
        {
            outcome.state = .pending
        }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            outcome.encode(into: &writer)
        }
    }

    /// Responds to a query from a connection that has not received the outcome.
    func outboxOutcome(
        _ name: SessionName, packetID: UInt16, _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        let index = find(name)
        var outcome = OutboxOutcome(sequence: 0, state: .accepted)
        if index >= 0, let extras = sessions[index].pointee.extras,
            let inbound = extras.inbound(packetID)
        {
            outcome.sequence = inbound.sequence
            if inbound.refusal == .refused { outcome.state = .refused }
            if extras.isInOutbox(inbound.sequence) { outcome.state = .pending }
        }
        if packetID == OutboxOutcome.willPacketID, index >= 0,
            sessions[index].pointee.extras?.hasWillInOutbox == true
        {
            outcome.state = .pending
        }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            outcome.encode(into: &writer)
        }
    }
}

extension SessionExtras {
    func inbound(_ packetID: UInt16) -> Inbound? {
        let at = inboundIndex(packetID)
        return at < inbound.count && inbound[at].packetID == packetID ? inbound[at] : nil
    }

    /// Packet ids that wait for their PUBREL.
    var unreleased: [Inbound] { inbound.filter { $0.refusal != .refused } }

    var hasWillInOutbox: Bool { outbox.contains { $0.willNumber > 0 } }

    func isInOutbox(_ sequence: UInt64) -> Bool {
        outbox.first { $0.sequence >= sequence }?.sequence == sequence
    }
}
