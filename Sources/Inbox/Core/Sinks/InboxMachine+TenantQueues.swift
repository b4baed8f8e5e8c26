import Base
import MQTT
import RangeAPI

/// The queues of sinks for all tenants. Each tenant has its own, so that it can fill no other's.
///
/// ```
///   publisher's worker --insert, incarnation 0--> creates the queue, sets its limits
///   reader --tenantBacklogs--> the queues with messages; one push after the next insert
///          --fetch-----------> messages
///          --finish----------> removes them
/// ```
/// A queue ends with the purge of its tenant, or when an audit finds that its sink is gone.
extension InboxMachine {
    // MARK: Inserts

    /// Finds or creates the queues that a valid insert command names without an incarnation.
    ///
    /// It asks for no version. No earlier log has such a receiver, and a range that has not heard
    /// of the upgrade yet would drop a message that its publisher takes for stored.
    @inline(never)
    func openTenantQueues(_ fields: FieldReader, _ position: ApplyPosition, _ output: MachineOutput)
    {
        found.mayLackTenantQueues = false
        var fields = fields
        let tenant = fields.slice16()
        var next = 0
        for _ in 0..<fields.u16() {
            let head = InsertMessageHead(&fields)
            for _ in 0..<head.receiverCount {
                let receiver = InsertReceiver(&fields)
                defer { next += 1 }
                // A body that is shared would need the bucket of each receiver in advance.
                guard receiver.incarnation == 0, head.receiverCount == 1, let terms = head.terms,
                    QueueRole(receiver.clientID).livesWithTenant
                else { continue }
                let index = open(receiver.clientID, in: tenant, terms.limits, position, output)
                found.set(index, at: next)
                wakeReader(of: receiver.clientID, in: tenant, output)
            }
        }
    }

    private func open(
        _ clientID: UnsafeRawBufferPointer, in tenant: UnsafeRawBufferPointer,
        _ limits: QueueLimits, _ position: ApplyPosition, _ output: MachineOutput
    ) -> Int32 {
        var index = tenants.find(tenant).map { sessions.find($0, clientID) } ?? -1
        if index < 0 {
            index = create(SessionName(tenant: Array(tenant), clientID: Array(clientID)), .residue)
        }
        let session = sessions[index]
        let isNew = session.pointee.kind != .stored
        if isNew {
            CoverageMark.tenantQueueCreated.reach()
            setKind(index, .stored)
            sessions.setIncarnation(index, newIncarnation(index, position))
            session.pointee.expirySeconds = .max
            putCounters(index, output)
        }
        if isNew || session.pointee.limits != limits {
            session.pointee.limits = limits
            putMeta(index, output)
        }
        if backlog(index).messages == 0 { tenantQueues.add(index) }
        return index
    }

    private func wakeReader(
        of clientID: UnsafeRawBufferPointer, in tenant: UnsafeRawBufferPointer,
        _ output: MachineOutput
    ) {
        guard let waker = tenantQueues.takeWaker(of: clientID, in: tenant) else { return }
        CoverageMark.tenantQueueWake.reach()
        output.sendBuffer.send(.inboxPush, to: waker.address) { $0.append(wakeUpOf: waker.token) }
    }

    // MARK: Reading

    func tenantBacklogs(_ query: TenantBacklogQuery, _ ticket: QueryTicket, _ output: MachineOutput)
    {
        if query.waker != nil { tenantQueues.wait(query) }
        var listed = backlogged(query)
        var page = TenantBacklogPage(nextBucket: endBucket)
        if listed.count > InboxLimits.listPageMax {
            let last = listed.map(\.bucket).sorted()[InboxLimits.listPageMax - 1]
            if listed.contains(where: { $0.bucket > last }) { page.nextBucket = last + 1 }
            listed.removeAll { $0.bucket > last }
        }
        listed.sort {
            guard $0.bucket == $1.bucket else { return $0.bucket < $1.bucket }
            return name($0.index).tenant.lexicographicallyPrecedes(name($1.index).tenant)
        }
        page.entries = listed.map { tenantBacklog($0.index) }
        output.respond(ticket, page.respond)
    }

    /// The queues with messages that a query selects. Removes the empty ones from the index.
    private func backlogged(_ query: TenantBacklogQuery) -> [(bucket: UInt16, index: Int32)] {
        var selected: [(bucket: UInt16, index: Int32)] = []
        var emptied: [Int32] = []
        for index in tenantQueues.candidates {
            let session = sessions[index]
            guard session.pointee.bucket >= query.firstBucket else { continue }
            guard backlog(index).messages > 0 else {
                emptied.append(index)
                continue
            }
            let isSelected = tenants.name(session.pointee.tenant).withUnsafeBytes {
                query.selects(session.pointee.bytes.clientID, in: $0)
            }
            if isSelected { selected.append((session.pointee.bucket, index)) }
        }
        for index in emptied { tenantQueues.remove(index) }
        return selected
    }

    private func tenantBacklog(_ index: Int32) -> TenantBacklog {
        let session = sessions[index]
        let (messages, bytes) = backlog(index)
        return TenantBacklog(
            tenant: tenants.name(session.pointee.tenant), incarnation: session.pointee.incarnation,
            oldestSequence: session.pointee.queue?.oldestSequence ?? session.pointee.nextSequence,
            newestSequence: session.pointee.nextSequence - 1, messages: messages, bytes: bytes)
    }

    func fetch(_ query: TenantFetchQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        guard let index = tenantQueue(query.queue, incarnation: query.incarnation) else {
            return output.respond(ticket) { $0.append(status: .noSession) }
        }
        var page = EntryPage()
        var peek = PendingPeek(ticket: ticket, part: 0..<Int.max, endsAtMissingRow: true)
        if let queue = sessions[index].pointee.queue {
            for entry in queue.entries[queue.firstIndex(atOrAfter: query.first)...] {
                guard page.entries.count < query.limit, page.bytes < query.bytesMax else { break }
                guard !entry.isRemoved else { continue }
                add(entry, of: index, to: &page)
                peek.flags.append(entry.flags)
            }
        }
        // No credit arrives for such a queue, so this is what repeats a load that has failed.
        loadPagedEntries(index, output)
        read(page, of: index, for: peek, output)
    }

    func finish(_ command: FinishCommand, _ output: MachineOutput) {
        guard version.hasSinksForAllTenants else { return output.result.append(status: .malformed) }
        guard let index = tenantQueue(command.queue, incarnation: command.incarnation) else {
            CoverageMark.staleTenantAcknowledgement.reach()
            return output.result.append(status: .noSession)
        }
        output.result.append(status: .ok)
        guard let queue = sessions[index].pointee.queue else { return }
        for sequence in command.sequences {
            if let at = queue.index(of: sequence) { removeEntry(index, at, output) }
        }
        resumeDelivery(index, output)
        trim(index)
    }

    private func tenantQueue(_ name: SessionName, incarnation: UInt64) -> Int32? {
        let index = find(name)
        guard index >= 0 else { return nil }
        let session = sessions[index]
        let isSame = session.pointee.kind == .stored && session.pointee.incarnation == incarnation
        return isSame && session.pointee.role.livesWithTenant ? index : nil
    }
}
