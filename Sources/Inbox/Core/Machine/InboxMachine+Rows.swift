import Base
import RangeAPI
import MQTT

/// Writes the rows of a session. `InboxMachine+Load` reads them, and Sources/FORMATS.md
/// describes their layouts.
extension InboxMachine {
    /// Starts a row's key in the scratch buffer.
    func beginKey(_ index: Int32, _ kind: InboxKeys.RowKind) {
        let session = sessions[index]
        key.removeAll()
        InboxKeys.appendSession(
            &key, bucket: session.pointee.bucket, tenant: tenants.name(session.pointee.tenant),
            clientID: session.pointee.bytes.clientID)
        key.append(kind.rawValue)
    }

    func beginKey(_ index: Int32, _ kind: InboxKeys.RowKind, _ number: UInt64) {
        beginKey(index, kind)
        key.append(bigEndian: number)
    }

    func beginKey(_ index: Int32, _ kind: InboxKeys.RowKind, _ suffix: [UInt8]) {
        beginKey(index, kind)
        key.append(suffix)
    }

    /// Starts a value in the scratch buffer.
    func beginValue() {
        value.removeAll()
        value.append(InboxLimits.formatVersion)
    }

    /// Writes the scratch value under the scratch key.
    func put(_ output: MachineOutput) {
        key.withSpan { key in value.withSpan { output.writes.put(key: key, value: $0) } }
    }

    /// Writes the scratch value under the scratch key, which must not exist yet.
    func insert(_ output: MachineOutput) {
        key.withSpan { key in value.withSpan { output.writes.insert(key: key, value: $0) } }
    }

    /// Like `insert`, for a value that ends with a message. The message bypasses the scratch
    /// buffer, which would otherwise stay as large as the range's largest message.
    func insert(endingWith record: UnsafeRawBufferPointer, _ output: MachineOutput) {
        key.withSpan { key in
            value.withSpan { output.writes.insert(key: key, head: $0, tail: record) }
        }
    }

    /// Deletes the scratch key.
    func delete(_ output: MachineOutput) {
        key.withSpan { output.writes.delete(key: $0) }
    }

    func putMeta(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        beginKey(index, .meta)
        beginValue()
        let will = session.pointee.bytes.will
        let kindAt = value.count
        value.append(session.pointee.kind.rawValue)
        let login = session.pointee.bytes.login
        let loginFlag: UInt8 = login.isEmpty ? 0 : 16
        let stopFlag: UInt8 = session.pointee.wasClosedByStop ? 32 : 0
        let dropFlag: UInt8 = session.pointee.hasDroppedRetained ? 128 : 0
        let hasConnectedMember = session.pointee.extras?.group.hasConnectedMember == true
        value.append(
            (session.pointee.isConnected ? 1 : 0) | (will?.flags ?? 0)
                | (hasConnectedMember ? 64 : 0) | loginFlag | stopFlag | dropFlag)
        value.append(bigEndian: session.pointee.incarnation)
        value.append(bigEndian: session.pointee.ownerEpoch)
        value.append(bytes16: session.pointee.bytes.principal)
        value.append(bigEndian: session.pointee.expirySeconds)
        value.append(bigEndian: session.pointee.expiresAt)
        session.pointee.limits.encode(into: &value)
        if session.pointee.isConnected {
            let connection = connections[pointer: session.pointee.connection].pointee
            value.append(address: connection.address)
            value.append(bigEndian: connection.token)
            value.append(bigEndian: connection.epoch.rawValue)
            if connection.sendWindow < .max {
                value.patch(
                    bigEndian: session.pointee.kind.rawValue | Session.Kind.hasSendWindow,
                    at: kindAt)
                value.append(bigEndian: connection.sendWindow)
            }
        }
        if !login.isEmpty { value.append(bytes16: login) }
        if let will {
            value.append(bigEndian: will.number)
            value.append(bigEndian: will.delaySeconds)
            value.append(bigEndian: will.dueAt)
            value.append(bigEndian: will.byteCount)
            will.cause.encode(into: &value)
        }
        put(output)
    }

    /// Writes the counters, which cannot be derived from the other rows once the rows with the
    /// highest numbers are deleted, and the rows of the blocks and gaps that have been paged out.
    func putCounters(_ index: Int32, _ output: MachineOutput) {
        unpackQueue(index)
        let session = sessions[index]
        beginKey(index, .counters)
        beginValue()
        value.append(bigEndian: session.pointee.nextSequence)
        value.append(bigEndian: session.pointee.sentThrough)
        value.append(bigEndian: session.pointee.nextNumber)
        value.append(bigEndian: session.pointee.extras?.outboxOrigin ?? 0)
        value.append(bigEndian: session.pointee.extras?.outboxNext ?? 1)
        let paged = session.pointee.queue?.paged
        let discarded = session.pointee.extras?.discarded
        if paged != nil || discarded != nil {
            value.append(bigEndian: paged?.first ?? 0)
            value.append(bigEndian: paged?.recent.first?.sequence ?? 0)
            value.append(bigEndian: discarded?.sequences.lowerBound ?? 0)
            value.append(bigEndian: discarded?.sequences.upperBound ?? 0)
            value.append(bigEndian: discarded?.dueAt ?? 0)
            paged?.encodeExpiry(into: &value)
        }
        put(output)
        for gap in paged?.takeNewGaps() ?? [] {
            beginKey(index, .entry, gap.lowerBound)
            beginValue()
            PagedGaps.encodeRow(length: UInt64(gap.count), into: &value)
            insert(output)
        }
        for block in paged?.takeNewBlocks() ?? [] where version.summarizesPagedBlocks {
            beginKey(index, .counters, block.first)
            beginValue()
            block.encode(into: &value)
            insert(output)
        }
    }

    /// Returns the extras of a record, creating them if needed.
    func extras(_ index: Int32) -> SessionExtras {
        if let extras = sessions[index].pointee.extras { return extras }
        let extras = SessionExtras()
        sessions[index].pointee.extras = extras
        return extras
    }

    /// Frees the memory that an idle session does not need. An outbox keeps its origin and next
    /// sequence number, because receivers deduplicate by them.
    func trim(_ index: Int32) {
        let session = sessions[index]
        if let extras = session.pointee.extras, extras.isEmpty, extras.outboxOrigin == 0 {
            session.pointee.extras = nil
        }
        guard session.pointee.queue?.isEmpty == true else { return }
        session.pointee.queue?.releaseUsage()
        session.pointee.queue = nil
        // A pending read finds its record through the parts, which may be gone now.
        pusher(of: index)?.pointee.push = .ready
    }

    /// The name of a record, for messages.
    func name(_ index: Int32) -> SessionName {
        let session = sessions[index]
        return SessionName(
            tenant: tenants.name(session.pointee.tenant),
            clientID: [UInt8](session.pointee.bytes.clientID))
    }

    /// Returns the index of a session's record, or -1.
    func find(_ name: SessionName) -> Int32 {
        guard let tenant = tenants.find(name.tenant) else { return -1 }
        return name.clientID.withUnsafeBytes { sessions.find(tenant, $0) }
    }

    /// Creates a record. The caller sets its incarnation.
    func create(_ name: SessionName, _ kind: Session.Kind) -> Int32 {
        let tenant = retainTenant(name.tenant)
        let bucket = InboxKeys.bucket(tenant: name.tenant, clientID: name.clientID)
        let index = name.clientID.withUnsafeBytes {
            sessions.insert(tenant: tenant, bucket: bucket, clientID: $0, kind: kind)
        }
        countRecord(index, 1)
        return index
    }

    /// Adds a reference to a tenant and returns its number, making sure that `tenantCounts` has an
    /// element for it.
    func retainTenant(_ name: [UInt8]) -> UInt32 {
        let tenant = tenants.retain(name)
        while tenantCounts.count <= Int(tenant) {
            tenantCounts.append(TenantCounts(line: options.usage.separateLine(of: name)))
        }
        if tenantCounts[Int(tenant)].line.tenant != name {
            tenantCounts[Int(tenant)].line = options.usage.separateLine(of: name)
        }
        return tenant
    }

    /// Removes a record from memory and from the store. Nothing may refer to the record any more.
    func removeRecord(_ index: Int32, _ output: MachineOutput) {
        beginKey(index, .meta)
        delete(output)
        beginKey(index, .counters)
        delete(output)
        setKind(index, .residue)
        setAttached(index, nil)
        dropWork(index)
        countRecord(index, -1)
        let session = sessions.remove(index)
        tenants.release(session.tenant)
    }

    /// Removes the record if it is a residue with no remaining state. Otherwise writes its meta
    /// row.
    func putMetaOrRemove(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        let isKept = session.pointee.bytes.will != nil || session.pointee.extras?.isEmpty == false
        if session.pointee.kind == .residue, !isKept {
            removeRecord(index, output)
        } else {
            putMeta(index, output)
        }
    }

    func setKind(_ index: Int32, _ kind: Session.Kind) {
        let session = sessions[index]
        let tenant = Int(session.pointee.tenant)
        if session.pointee.role.countsAsStoredSession {
            if session.pointee.kind == .stored { countStored(tenant, -1) }
            if kind == .stored { countStored(tenant, 1) }
        } else if session.pointee.role.livesWithTenant {
            if kind == .stored { tenantQueues.add(index) } else { tenantQueues.remove(index) }
        }
        if session.pointee.kind == .group { groupRecords.remove(index) }
        if kind == .group { groupRecords.insert(index) }
        session.pointee.kind = kind
    }

    private func countStored(_ tenant: Int, _ change: Int) {
        tenantCounts[tenant].stored = UInt64(Int(tenantCounts[tenant].stored) + change)
        let line = tenantCounts[tenant].line
        line.amounts.storedSessions += change
        line.amounts.storedBytes += change * InboxLimits.sessionBytes
    }

    package func releaseIdleMemory() {
        sessions.releaseEmptyChunks()
        connections.releaseEmptyChunks()
        packed.releaseEmptyChunks()
    }

    package func releaseUsage() {
        bodies.releaseUsage()
        for counts in tenantCounts { counts.line.amounts = .zero }
    }

    package var holdings: [UsageLedger.Holding] {
        tenantCounts.filter { $0.line.amounts != .zero }.map {
            UsageLedger.Holding(tenant: $0.line.tenant, amounts: $0.line.amounts)
        }
    }

    /// Returns the usage ledger line of a record's tenant.
    func line(_ index: Int32) -> UsageLedger.Line {
        tenantCounts[Int(sessions[index].pointee.tenant)].line
    }

    /// Updates the tenant's usage for an added or removed subscription.
    func countSubscription(_ index: Int32, _ filter: [UInt8], _ change: Int) {
        let line = line(index)
        line.amounts.subscriptions += change
        // The allocator rounds up, and pages of subscriptions have spare room.
        line.amounts.memoryBytes +=
            change * ((PackedSubscriptions.headBytes + filter.count) * 5 / 4)
        if filter.first == 0x24,
            TopicPrefix(of: filter)?.isShared == true
        {
            line.amounts.sharedSubscriptions += change
        }
    }

    /// Updates the tenant's usage for all subscriptions of a session.
    func countSubscriptions(_ index: Int32, _ change: Int) {
        sessions[index].pointee.bytes.forEachSubscription {
            countSubscription(index, $0.filter, change)
            return true
        }
    }

    /// Sets or clears the replicated connection of a record.
    func setAttached(_ index: Int32, _ connection: SessionConnection?) {
        unpackQueue(index)
        let session = sessions[index]
        if session.pointee.isConnected {
            connections.remove(session.pointee.connection)
            session.pointee.presence = .offline
        }
        if let connection {
            session.pointee.presence = .connected(connections.insert(connection))
        }
    }

    /// Reports dropped messages to the home worker, for metrics and events.
    func reportDropped(
        _ index: Int32, _ reason: InboxDropReason, _ count: Int, _ output: MachineOutput
    ) {
        guard let report = dropReport(index, reason, count) else { return }
        output.sendBuffer.send(.inboxDropped, to: options.home) { report.encode(into: &$0) }
    }

    /// Nil if this replica has nothing to report.
    @inline(__always)
    func dropReport(_ index: Int32, _ reason: InboxDropReason, _ count: Int)
        -> InboxDroppedMessage?
    {
        // The next leader applies entries of earlier terms before it leads, and reports nothing.
        let isLateDrop = isOwnEntry && count > 0 && reason != .nodeLost
        guard count > 0 || reason.endsSession, leaderTerm != nil || isLateDrop else { return nil }
        let session = sessions[index]
        return InboxDroppedMessage(
            session: name(index), reason: reason, count: UInt32(clamping: count),
            principal: [UInt8](session.pointee.bytes.principal),
            ownerEpoch: reason == .nodeLost ? OwnerEpoch(session.pointee.ownerEpoch) : nil)
    }
}
