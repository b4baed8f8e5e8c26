import Base
import RangeAPI

/// The state machine of one inbox range: persistent sessions with their queues, outboxes, wills and
/// owners.
///
/// The machine decides which connection owns a client ID. It tracks each session's subscriptions,
/// its queued messages and the delivery state of each entry. It also expires sessions and messages
/// and publishes wills. It leaves routes to dist, which it updates through intents, the fan-out of
/// outbox messages to a worker on its node, and MQTT packets to the Broker.
///
/// The machine is owned by the replica's home worker. Memory holds one compact record per session
/// and 32 bytes for each of the session's oldest queued entries. Later entries and all message
/// bytes are only in the storage engine.
///
/// Parts: `InboxMachine+Attach` (connections, wills, ends), `InboxMachine+Subscriptions`,
/// `InboxMachine+Insert`, `InboxMachine+Acknowledge`, `InboxMachine+Push`, `InboxMachine+Outbox`,
/// `InboxMachine+Owners`, `InboxMachine+Groups`, `InboxMachine+Due`, `InboxMachine+Queries`,
/// `InboxMachine+Load` (rows to memory), `InboxMachine+Split`.
package final class InboxMachine: RangeMachine {
    /// The configuration that a replica gets from its node.
    package struct Options {
        /// The replica's home worker, which receives fan-out requests and route changes.
        package var home: WorkerAddress
        /// The system-provided seed for in-memory hash tables.
        package var hashSeed: UInt64
        /// The ledger that counts each tenant's resource usage.
        package var usage: UsageLedger
        /// The leader has the marks of a queue swept once there are more than this.
        package var marksKept: Int

        package init(
            home: WorkerAddress, hashSeed: UInt64, usage: UsageLedger = UsageLedger(),
            marksKept: Int = InboxLimits.sourceMarksKept
        ) {
            self.marksKept = marksKept
            self.home = home
            self.hashSeed = hashSeed
            self.usage = usage
        }
    }

    let options: Options
    let hash: TableHash
    var tenants: TenantTable
    /// Per-tenant counts, indexed by tenant number.
    var tenantCounts: [TenantCounts] = []
    /// The total number of subscriptions of all sessions.
    package internal(set) var subscriptionTotal: UInt64 = 0
    /// The total messages and bytes of all queues.
    package let queueTotals = QueueTotals()
    var sessions: SessionTable
    var connections = Slab<SessionConnection>()
    var bodies = BodyTable()
    var packed = PackedQueues()
    var expiryScans = ExpiryScans()
    var expiryReports = ExpiryReports()
    var streams = RangeStreams()
    var tenantQueues = TenantQueueIndex()
    var delayedBytes = 0
    /// See `setDateOffset`.
    package internal(set) var dateOffset: Int64?
    /// The range time: the latest timestamp seen so far.
    var time = WallTime.zero
    /// The cluster version of the item that is being applied.
    private(set) var version = ClusterVersion.legacy
    /// The highest owner epoch seen so far.
    var epochMax: UInt64 = 0

    /// The fenced nodes whose sweep is unfinished, sorted by node ID.
    var fences: [InboxFence] = []
    /// The first bucket of this range, and that of the next range if there is one.
    var firstBucket: UInt16 = 0
    var endBucket: UInt16?

    /// The current term while this replica is the leader, otherwise nil. Not replicated.
    var leaderTerm: UInt64?
    /// Whether this replica proposed the entry that it is applying, also if it no longer leads.
    var isOwnEntry = false
    /// Leader only: when its owner resync began, until that is complete.
    var resyncStart: WallTime?
    var owners: OwnerTable
    /// The records that have pending outbox entries or intents, in no particular order.
    var work: [Int32] = []
    var workSummary = WorkSummary()
    /// The records of shared groups. Their order must have no effect.
    var groupRecords: Set<Int32> = []
    /// Leader only: for each open step of a hand-over, the identities of its QoS 2 messages.
    var handOverIdentities: [Int32: [UInt64]] = [:]
    var reads: [UInt64: PendingRead] = [:]
    /// The total bytes of messages that in-flight reads for queues will return.
    var readBytes = 0
    var lastReadToken: UInt64 = 0
    /// The records that are waiting to start a read, from index `nextPump` on; see `pumpWaiting`.
    var waitingPumps: [SessionParts] = []
    var nextPump = 0
    var remoteReads = RemoteReads()
    /// Leader only: reads for queues were interrupted, and the next `applyDue` restarts them from
    /// this bucket on.
    var restartsReadsAt: Int?
    /// Scratch state for `load`.
    var loading = LoadPosition()
    var split = InboxSplit()
    /// The buckets at which this range was split from another, in ascending order; see
    /// `InboxMachine+Split`.
    var splitBuckets: [UInt16] = []

    /// Reusable scratch buffers for the keys and values of rows.
    var key = ByteWriter(capacity: 256)
    var value = ByteWriter(capacity: 1024)
    /// Scratch state for `insert`.
    var found = FoundReceivers()
    /// Scratch state for `insert`: the owners that get the current message immediately, grouped by
    /// worker; see `pushShared`.
    let sharers = SendBuffer()

    package init(options: Options) {
        self.options = options
        hash = TableHash(seed: options.hashSeed)
        tenants = TenantTable(hash: hash)
        sessions = SessionTable(hash: hash)
        owners = OwnerTable(hash: hash)
    }

    /// A tenant's usage in this range.
    struct TenantCounts {
        var stored: UInt64 = 0
        var line: UsageLedger.Line
    }

    package func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {
        advance(to: position)
        defer { packQueues() }
        command.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            guard fields.u8() == InboxLimits.formatVersion,
                let kind = InboxCommand.Kind(rawValue: fields.u8())
            else { return output.result.append(status: .malformed) }
            if kind == .insert {
                insert(fields, position, output)
            } else if let command = InboxCommand.decode(kind, &fields), fields.isComplete {
                if output.entry != nil, case .outboxPut(let put) = command {
                    return outboxPut(put, record: put.onlyRecord(in: raw), position, output)
                }
                apply(command, position, output)
            } else {
                output.result.append(status: .malformed)
            }
        }
    }

    private func apply(
        _ command: InboxCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        switch command {
        case .attach(let command): attach(command, position, output)
        case .detach(let command): detach(command, position, output)
        case .subscribe(let command): subscribe(command, position, output)
        case .unsubscribe(let command): unsubscribe(command, position, output)
        case .completeIntents(let command): completeIntents(command, output)
        case .insert: output.result.append(status: .malformed)
        case .acknowledge(let command): acknowledge(command, position, output)
        case .outboxPut(let command): outboxPut(command, position, output)
        case .outboxPublish(let command): outboxPublish(command, position, output)
        case .outboxDone(let command): outboxDone(command, position, output)
        case .pubrelReceived(let command): pubrelReceived(command, output)
        case .terminate(let command): terminate(command, position, output)
        case .expireTenant(let command): expireTenant(command, position, output)
        case .groupJoin(let command): groupJoin(command, position, output)
        case .groupLeave(let command): groupLeave(command, position, output)
        case .groupTake(let command): groupTake(command, output)
        case .groupRemove(let command): groupRemove(command, output)
        case .limits(let command): changeLimits(command, output)
        case .pageIn(let command): pageIn(command, output)
        case .handOver(let command): handOver(command, output)
        case .groupPresence(let command): groupPresence(command, output)
        case .forgetSources(let command): forgetSources(command, output)
        case .defineStream(let command): defineStream(command, position, output)
        case .purgeStream(let command): purgeStream(command, output)
        case .eraseStream(let command): eraseStream(command, output)
        case .feed(let command): feed(command, position, output)
        case .declareGroup(let group, let declaration):
            declareGroup(group, declaration, position, output)
        case .delay(let command): delay(command, position, output)
        case .cancelDelayed(let shard, let ids): cancelDelayed(shard, ids, output)
        case .keepReplays(let name, let epoch, let replays): keep(replays, of: name, epoch, output)
        case .audit(let command): audit(command, output)
        case .purge(let command): purge(command, position, output)
        case .withdraw(let command): withdraw(command, output)
        case .finish(let command): finish(command, output)
        case .markStreamLoss(let name, let wall): markStreamLoss(name, until: wall, output)
        }
    }

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {
        advance(to: position)
        processDue(position, output)
        sweepFences(position, output)
        if position.isLeader { retryWork(output) }
        if position.isLeader, let bucket = restartsReadsAt { restartReads(from: bucket, output) }
        owners.removeLost(&tenants)
        packQueues()
    }

    package var nextDue: WallTime {
        if !fences.isEmpty || restartsReadsAt != nil || owners.mayHaveLost { return .zero }
        let timer = sessions.firstScheduled?.due ?? .max
        return WallTime(milliseconds: leaderTerm == nil ? timer : min(timer, workSummary.nextRetry))
    }

    package func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        bodies.finishLoading()
        defer { packQueues() }
        query.withUnsafeBytes { raw in
            switch InboxQuery.decode(raw) {
            case .claim(let claim): self.claim(claim, ticket, output)
            case .search(let list, let criteria): search(list, criteria, ticket, output)
            case .groups(let list): groups(list, ticket, output)
            case .backlogs(let query): backlogs(query, ticket, output)
            case .peek(let session, let first, let limit):
                peek(session, from: first, limit: Int(limit), PendingPeek(ticket: ticket), output)
            case .records(let session, let first, let limit):
                let whole = PendingPeek(ticket: ticket, part: 0..<Int.max)
                peek(session, from: first, limit: Int(limit), whole, output)
            case .slice(let session, let sequence, let offset, let count):
                var part = PendingPeek(ticket: ticket, part: Int(offset)..<Int(offset) + Int(count))
                part.attachedBytesMin = output.sendBuffer.attachedBytesMin
                peek(session, from: sequence, limit: 1, part, output)
            case .keyedPublish(let publisher, let key):
                keyedPublish(publisher, key: key, ticket, output)
            case .pendingSources: pendingSources(ticket, output)
            case .resubscribe(let command): resubscribe(command, ticket, output)
            case .streamState(let partition): streamState(partition, ticket, output)
            case .streamRead(let read): readStream(read, ticket, output)
            case .streamTail(let tail): tailStream(tail, ticket, output)
            case .declaration(let group): declaration(of: group, ticket, output)
            case .groupState(let group): groupState(group, ticket, output)
            case .delayed(let query): listDelayed(query, ticket, output)
            case .replays(let session): replays(of: session, ticket, output)
            case .streamReaders(let list): streamReaders(list, ticket, output)
            case .streamEnd(let partition): streamEnd(partition, ticket, output)
            case .droppedRetained(let session): showDroppedRetained(session, ticket, output)
            case .shortcut(let query): shortcut(query, ticket, output)
            case .withdrawals(let query): searchWithdrawals(query, ticket, output)
            case .tenantBacklogs(let query): tenantBacklogs(query, ticket, output)
            case .fetch(let query): fetch(query, ticket, output)
            case .login(let session): showLogin(session, ticket, output)
            case .show(let session): show(session, ticket, output)
            case .subscriptions(let session, let skip):
                subscriptions(session, skip: Int(skip), ticket, output)
            case .owner(let session): showOwner(session, ticket, output)
            case .progress(let query): progress(query, ticket, output)
            case .pendingWills(let tenant, let bucket):
                pendingWills(tenant, bucket: bucket, ticket, output)
            case .outboxOutcome(let session, let packetID):
                outboxOutcome(session, packetID: packetID, ticket, output)
            case nil: output.respond(ticket) { $0.append(status: .malformed) }
            }
        }
    }

    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
    ) {
        guard leaderTerm != nil else { return }
        body.withUnsafeBytes { raw in
            switch kind {
            case .inboxCredit:
                if let credit = CreditMessage.decode(raw) { self.credit(credit, output) }
            case .ownerReleased:
                if let released = OwnerReleasedMessage.decode(raw) {
                    ownerReleased(released, output)
                }
            case .ownerAnnounce:
                if let announced = OwnerAnnounceMessage.decode(raw) {
                    ownerAnnounced(announced, address)
                }
            case .inboxUnlogged: deliverUnlogged(FieldReader(raw), output)
            case .groupCredit:
                if let credit = GroupCreditMessage.decode(raw) {
                    groupCredit(credit, address, output)
                }
            case .proposal, .proposalResponse, .query, .queryResponse, .rangeMap, .leaseRequest,
                .leaseGrant, .routeLease, .nodeRegistry, .ownerResyncRequest, .ownerResyncDone,
                .entryProposal, .markedProposal, .cacheLeaseRequest, .cacheLeaseGrant,
                .cacheInvalidation,
                .entryCommitted, .entryRefused, .leadership, .clusterView, .relayed,
                .entriesCovered, .replicaOpened, .raft, .nodeAlive, .nodeHealth, .readRequest,
                .readPermit,
                .snapshotPart, .snapshotStatus, .replicaQuery, .replicaGone, .reconfigureRequest,
                .checkpointRequest, .snapshotReady, .snapshotUnused, .replicaRemoved,
                .replicaStopped, .replicaForgotten, .nodeSilent, .recovery, .homeMove,
                .routePatch, .routePatchApplied, .inboxPush, .outboxReady, .ownerEvict,
                .groupPush, .streamResponse, .delivery, .deliveryDone, .deliveryReturned,
                .deliveryDeferred, .deliveryFinished, .linked, .bootstrap, .nodeMoved, .intentReady,
                .ticketSecrets,
                .inboxDropped, .gossipAddress, .adminRequest, .adminResponse, .inboxPushShared,
                .loadUpdate, .loadRelay, .balancerDecision, .verification,
                .rangeReport, .remoteRanges, .inboxCommand, .memberRoom, .outboxOutcome,
                .isolation, .rebalance, .flapping, .gathering, .largeProposal, .retainedOrder,
                .willSearch, .direct, .directResponse, .invitation, .batchOffer,
                .largeWanted, .largePart, .attachment:
                break
            }
        }
    }

    /// False while records or bodies are still on their way to the right half of a split.
    package var isWhole: Bool { split.isComplete }

    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {
        if let move = split.move { return move.completedReads.append((token, values)) }
        if let slice = split.copies.removeValue(forKey: token) {
            CoverageMark.bodyCopiedInSplit.reach()
            return completeCopy(slice, values, output)
        }
        guard let read = reads.removeValue(forKey: token) else {
            return completeExpiryRead(token, values, output)
        }
        readBytes -= read.byteCount
        let (values, large) = (read.large?.complete(values) ?? values, read.large?.record)
        // Serve the waiting records before this one requests its next page.
        if !expiryScans.isIdle { continueScans(after: token, output) }
        pumpWaiting(output)
        if let node = read.large?.receiver { endRemoteRead(for: node, output) }
        if case .peek(let peek) = read.purpose { peek.complete(values, large, output) }
        if case .delayed(let page, let ticket) = read.purpose {
            output.respond(ticket) { page.respond(values, into: &$0) }
        }
        if case .withdrawals(let search, let ticket) = read.purpose {
            output.respond(ticket) { search.page(values).respond(into: &$0) }
        }
        let index = read.parts.session
        if case .stream(let scan) = read.purpose { completeScan(scan, of: index, values, output) }
        guard leaderTerm != nil, index >= 0 else { return }
        switch read.purpose {
        case .push(let entries): completePush(index, token, entries, values, large, output)
        case .outbox(let entries): completeOutboxRead(index, entries, values, large, output)
        case .group(let entries): completeGroupRead(index, entries, values, large, output)
        case .pagedEntries(let first): completePagedRead(index, first: first, values, output)
        case .handOver(let first): completeHandOverRead(index, first: first, values, output)
        case .peek, .stream, .delayed, .withdrawals: break
        }
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {
        bodies.finishLoading()
        (reads, readBytes) = ([:], 0)
        (waitingPumps, nextPump) = ([], 0)
        remoteReads = RemoteReads()
        restartsReadsAt = nil
        expiryScans = ExpiryScans()
        tenantQueues.forgetWakers()
        owners.removeAll(&tenants)
        owners.earlyPushes.sendAll(output.sendBuffer)
        if let position { owners.earlyPushes.ledTerm = position.term }
        if leaderTerm != nil { sessions.forEach { dropVolatileState(of: $0) } }
        leaderTerm = position?.term
        resyncStart = nil
        workSummary = WorkSummary()
        guard let position else { return }
        time = max(time, position.time)
        for session in work { emitWork(session, output) }
        scheduleRetry()
        restartReads(from: 0, output)
    }

    /// Advances range time to the timestamp of a log position.
    func advance(to position: ApplyPosition) {
        bodies.finishLoading()
        time = max(time, position.time)
        version = position.version
        isOwnEntry = position.term == owners.earlyPushes.ledTerm
    }

    /// Discards the state of a record that only a leader keeps.
    func dropVolatileState(of index: Int32) {
        pusher(of: index)?.pointee.push = .off
        guard sessions[index].pointee.parts != nil else { return }
        sessions[index].pointee.leases = nil
        sessions[index].pointee.queue?.paged?.loading = .idle
        if let extras = sessions[index].pointee.extras {
            extras.emittedThrough = 0
            extras.sources.awaitsSweepUntil = 0
            extras.isReadingOutbox = false
            if extras.isHandingOver { closeHandOverStep(index) }
            _ = extras.stream?.tails.takeAll()
        }
    }

}

/// An in-flight read from the storage engine, and its purpose.
struct PendingRead {
    /// What is done with the values.
    enum Purpose {
        /// Entries for the attached connection.
        case push([EntryRead])
        /// Outbox entries to be fanned out.
        case outbox([SessionExtras.OutboxEntry])
        /// Entries for a group's members.
        case group([EntryRead])
        /// Rows of paged entries, from this sequence on.
        case pagedEntries(first: UInt64)
        /// The same for an ended session's `HandOver`.
        case handOver(first: UInt64)
        /// Messages for an operator. The response is sent even if the record is gone.
        case peek(PendingPeek)
        /// Rows of a stream's partition. This response is always sent too.
        case stream(StreamScan)
        case delayed(DelayedPage, QueryTicket)
        indirect case withdrawals(WithdrawalSearch, QueryTicket)
    }

    /// The parts of the record that requested the read. They hold the record's index for as long as
    /// the record still needs the result.
    var parts: SessionParts
    var purpose: Purpose
    /// This read's contribution to `InboxMachine.readBytes`.
    var byteCount: Int
    var large: LargeRead?
}

/// An entry whose row, shared body or both are being read.
struct EntryRead {
    var sequence: UInt64
    /// Index of the row's value among those read, or -1.
    var rowValue: Int
    /// Index of the shared body's value, or -1.
    var bodyValue: Int
}
