import Base
import Inbox
import Policy

/// Takes the pushes of groups, and lets large ones wait for memory. See `DeferredLeases`.
extension GroupHandler {
    @inline(__always)
    func receiveGroupPush(_ body: RawSpan) {
        if deferredLeases.isEmpty || !defers(body, nil) { handlePush(body) }
    }

    /// The same for a frame that lacks the record of its only entry.
    func receiveGroupPush(_ body: RawSpan, attached: LargeRecord) {
        if !defers(body, attached) { handlePush(body, attached: attached.withBytes { Array($0) }) }
    }

    /// QoS 0 that is not stored cannot be read again, and is not ordered with the queue.
    @inline(never)
    private func defers(_ body: RawSpan, _ attached: LargeRecord?) -> Bool {
        guard let push = GroupPushMessage.decode(body.borrowedBytes),
            let sequence = push.entries.first?.sequence, sequence != 0,
            let session = services.find(SessionRef(token: push.connectionToken)),
            let member = session.pointee.cold?.share?.membership(group: push.group)
        else { return false }
        let tenant = session.pointee.tenant
        guard deferredLeases.contains(tenant) || !hasMemory(tenant) else { return false }
        let dropped = attached?.withBytes { identify($0, sequence: sequence) }
        guard deferredLeases.add(.init(body: body.array, dropped: dropped), for: member, of: tenant)
        else { return false }
        scheduleLeaseReview()
        return true
    }

    /// Whether a large message for a clean member goes to the group's inbox instead, to wait for
    /// memory there. In an ordered group, later messages would overtake it.
    @inline(never)
    func waitsInInbox(size: Int, for member: GroupMembership, _ session: SessionHandle) -> Bool {
        size >= services.largeBytesMin && !hasMemory(session.pointee.tenant)
            && !InboxKeys.isOrderedGroup(member.group.clientID)
    }

    private func hasMemory(_ tenant: TenantSlot) -> Bool { !services.memoryVerdict(tenant).isFull }

    private func identify(_ record: UnsafeRawBufferPointer, sequence: UInt64)
        -> DeferredLeases.DroppedRecord
    {
        .init(
            sequence: sequence, size: record.count,
            key: SharedRecords.key(of: record, services.hash))
    }

    /// The group ends the leases of a member that has left or disconnected.
    private func hasEnded(_ member: GroupMembership) -> Bool {
        let share = services.find(member.session)?.pointee.cold?.share
        return member.hasLeft || share?.membership(group: member.group) !== member
    }

    private func scheduleLeaseReview() {
        guard !deferredLeases.isEmpty, !exchange(&deferredLeases.hasReview, with: true) else {
            return
        }
        services.retryLater { [self] in
            deferredLeases.hasReview = false
            readDeferredLeases()
            scheduleLeaseReview()
        }
    }

    private func readDeferredLeases() {
        deferredLeases.removeAll(where: hasEnded)
        while let (member, tenant, record) = deferredLeases.beginRead(hasRoom: hasMemory) {
            let query = InboxQuery.slice(
                member.group, sequence: record.sequence, offset: 0, count: UInt32(record.size))
            let isSent = services.query(query, about: member.group) { [self] response in
                guard let incoming = services.attachments.responseRecord.take() else {
                    return leaseRead(record, of: member, tenant, response ?? [], nil)
                }
                incoming.whenEnded { [self] in
                    leaseRead(record, of: member, tenant, $0 == nil ? [] : response ?? [], $0)
                }
            }
            guard isSent else { return deferredLeases.endRead(of: tenant) }
        }
    }

    /// After a failure, or if the memory is full again, the next review repeats the read.
    private func leaseRead(
        _ wanted: DeferredLeases.DroppedRecord, of member: GroupMembership, _ tenant: TenantSlot,
        _ response: [UInt8], _ attached: LargeRecord?
    ) {
        deferredLeases.endRead(of: tenant)
        guard !hasEnded(member), hasMemory(tenant) else { return }
        let page = RecordsResponse.decode(response)
        let wasRead = page != nil || InboxResult.status(of: response) == .noSession
        let bodies = deferredLeases.advance(member, wasRead: wasRead)
        guard let first = bodies.first else { return }
        let (sequence, inline) = page?.entries.first ?? (0, [])
        let record = attached?.withBytes { Array($0) } ?? inline
        if record.withUnsafeBytes({ identify($0, sequence: sequence) }) == wanted,
            record.withRawSpan({ Message.isRecord($0) })
        {
            first.withRawSpan { handlePush($0, attached: record) }
        } else {
            // The message has left the queue, which has counted it.
            services.groupAcknowledgements.add(member, wanted.sequence, .released)
        }
        for body in bodies.dropFirst() { body.withRawSpan { handlePush($0) } }
        readDeferredLeases()
    }
}
