import Base
import Queues
import Sinks

/// Moves the messages of one partition from its queue to a connector, as `SinkMachine` decides.
/// Confined to the partition's thread.
final class SinkDelivery {
    private let run: PartitionRun
    private let connector: any SinkConnector
    private let reader: any PartitionReader
    /// The same object, if the sink serves all tenants.
    private let rotation: RotatingReader?
    private let gate: HandoverGate?
    private let usualWindow: ReaderCredit.Amount
    private let batchBytes: Int
    /// From this size, the waiting messages keep later ones out of the queue.
    private let crowdingBytes: UInt64
    /// The last message that each earlier definition selects.
    private let selectionEnds: [UInt64]
    private var machine: SinkMachine
    private var nextSample = Instant.zero
    /// When the destination last confirmed a message.
    private(set) var confirmedAt = Instant.zero
    /// When a message was last finished, which removes it from the queue.
    private(set) var finishedAt = Instant.zero

    init(_ run: PartitionRun, _ sink: SinkDefinition, _ connector: any SinkConnector) {
        self.run = run
        self.connector = connector
        batchBytes =
            switch sink.destination {
            case .kafka: run.environment.readShare.copiedBatchBytes(limit: sink.batch.bytes)
            case .http, .postgres, .mqtt, .republish, .custom: sink.batch.bytes
            }
        let messages = run.environment.readShare.messages(
            limit: sink.batch.messages, batchBytes: batchBytes)
        // A tenant's message waits for all that was read before it.
        let rotationWindow = min(messages.window, messages.batch * SinkLimits.creditBatches)
        usualWindow = (
            sink.tenant == nil ? rotationWindow : messages.window,
            run.environment.readAhead(batchBytes: batchBytes)
        )
        // A limit of 0 means none. A stream fills only half of the queue.
        let queueBytes = sink.tenant == nil ? 0 : run.definition.queueLimits.bytesMax
        crowdingBytes = (queueBytes &- 1) / StreamFeeder.fillDivisor
        rotation =
            sink.tenant == nil
            ? RotatingReader(run, window: usualWindow, batchDelay: sink.batch.delay) : nil
        reader = rotation ?? QueueReader(run.queue, run.epoch, window: usualWindow)
        gate = HandoverGate(run, sink)
        selectionEnds = run.record.earlier.lastSequences(
            partition: run.partition, incarnation: run.incarnation)
        let loopGuard: LoopGuard? =
            switch sink.destination {
            case .mqtt(let bridge): LoopGuard(run.record, allowsReplies: bridge.keepsMessages)
            case .kafka, .republish: LoopGuard(run.record)
            case .http, .postgres, .custom: nil
            }
        machine = SinkMachine(
            sink, batch: (messages.batch, batchBytes), loopGuard: loopGuard,
            seed: run.channel.runtime.randomNumber())
    }

    var failure: ConnectorFailure? { machine.backoff.failure ?? gate?.failure ?? rotation?.failure }

    func retryNow() {
        machine.retryNow()
        rotation?.retryNow()
    }

    func recordUnreachable() { machine.recordUnreachable(now: run.channel.now) }

    /// How far the partition reads ahead to get past refused messages. Zero at other times.
    var searchWindow: ReaderCredit.Amount {
        guard machine.isSearching else { return (0, 0) }
        let bytes = min(max(SinkLimits.searchBytes, usualWindow.bytes), run.environment.creditShare)
        return (max(bytes / SinkLimits.bytesPerMessage, usualWindow.messages), bytes)
    }

    private func window(isPaused: Bool) -> ReaderCredit.Amount {
        if isPaused { return (usualWindow.messages, 0) }
        if machine.isSearching { return searchWindow }
        return (usualWindow.messages, run.environment.readAhead(batchBytes: batchBytes))
    }

    /// Sends at most one batch. Returns when to call it again. Throws if the queue has a new owner,
    /// or does not store drops.
    func step(isPaused: Bool, isQuiet: Bool, isFeederFull: Bool) throws(QueueError) -> Instant {
        let now = run.channel.now
        (reader as? QueueReader)?.setQuiet(isQuiet)
        reader.setWindow(window(isPaused: isPaused))
        // A rotation has given each message the incarnation of its own queue.
        let incarnation = run.record.idOffset &+ (rotation == nil ? run.incarnation : 0)
        let (tenant, partition) = (run.record.tenant, run.partition)
        let clock = run.environment.clock
        let wallTime = clock.plausible(run.environment.node.wallTime(), at: now)
        let clusterTime = clock.clusterTime(at: now)
        rotation?.recordRefusals(of: machine.takeRefusedTenants(), isSearching: machine.isSearching)
        var hasRead = false
        try reader.read { entry, receipt in
            hasRead = true
            var message = entry
            message.correctFutureTime(wallTime: wallTime, clusterTime: clusterTime)
            message.id.incarnation &+= incarnation
            message.id.partition = partition
            message.tenant = tenant ?? message.id.tenant
            if let index = selectionEnds.firstIndex(where: { receipt.sequence <= $0 }) {
                message.selection = UInt8(index + 1)
            }
            if let gate { return gate.hold(message, receipt) }
            machine.add(message, receipt, now: now)
        }
        if let rotation { machine.withdraw(rotation.takeWithdrawn()) }
        if hasRead { run.schedule.recordActivity() }
        for (message, receipt) in gate?.release(window: window(isPaused: isPaused)) ?? [] {
            machine.add(message, receipt, now: now)
        }
        // Reading may have waited, and no batch may start after a change has been confirmed.
        let orders = run.orders
        let deadline =
            try orders.isPaused || orders.stopBy != nil || reader.isBehind
            ? .distantFuture : act(now: now, isFeederFull: isFeederFull)
        if passOnFinished() { return .zero }
        return min(deadline, reader.deadline, gate?.deadline ?? .distantFuture)
    }

    /// Counts the finished messages and starts their removal. Returns whether there were any.
    @discardableResult
    private func passOnFinished() -> Bool {
        let finished = machine.takeFinished()
        if !finished.isEmpty { finishedAt = run.channel.now }
        let removed = gate?.finish(finished) ?? finished
        reader.finish(removed)
        run.account(machine.takeCounts())
        return !finished.isEmpty || !removed.isEmpty
    }

    private func act(now: Instant, isFeederFull: Bool) throws(QueueError) -> Instant {
        let wallTime = run.environment.clock.messageTime(at: now)
        let wasSearching = machine.isSearching
        if wasSearching, rotation == nil, reader.isFull, now >= nextSample {
            sampleNewest(now: now)
        }
        let isFull =
            reader.isFull || isFeederFull && wasSearching || machine.waitingBytes >= crowdingBytes
            || gate?.isExhausted == true
        machine.isFinishingSource = gate?.isExhausted == true
        switch machine.next(now: now, wallTime: wallTime, isFull: isFull) {
        // A search that has just begun needs a larger window now.
        case .wait(let deadline): return machine.isSearching == wasSearching ? deadline : .zero
        case .send(let batch):
            let result = connector.send(batch)
            if result.handled > 0 { confirmedAt = run.channel.now }
            settle(batch, result)
        case .dryRun(let batch):
            let result = connector.dryRun(batch)
            machine.sent(batch.count, result, now: run.channel.now)
        case .deadLetter(let letters): store(letters)
        case .storeDrops:
            passOnFinished()
            try gate?.flush()
            try reader.flush()
        }
        return .zero
    }

    /// A failure that concerns one tenant of many is kept from the machine, which would pause all.
    private func settle(_ batch: ArraySlice<SinkMessage>, _ result: SendResult) {
        let now = run.channel.now
        rotation?.recordHandled(batch.prefix(result.handled))
        guard let rotation, var failure = result.failure, failure.concernsTenant,
            let failed = batch.dropFirst(result.handled).first, let tenant = failed.id.tenant
        else { return machine.sent(batch.count, result, now: now) }
        if result.handled > 0 {
            let start = SendResult(
                handled: result.handled, rejections: result.rejections,
                wroteNothing: result.wroteNothing)
            machine.sent(result.handled, start, now: now)
        }
        // Letters must be stored before their tenant is withdrawn. The request then fails again.
        guard machine.letterReceipts.isEmpty else { return }
        passOnFinished()
        var counts = SinkCounts()
        counts.retried = 1
        run.account(counts)
        failure.reason = failed.naming(tenantIn: failure.reason)
        rotation.postpone(tenant, after: failure)
        machine.withdraw(rotation.takeWithdrawn())
    }

    private func store(_ letters: [SinkMessage]) {
        guard let rotation else {
            let (isStored, failure) = run.store(letters)
            return machine.stored(isStored, failure: failure, now: run.channel.now)
        }
        let isStored = rotation.store(Array(zip(letters, machine.letterReceipts)))
        machine.stored(isStored, failure: nil, now: run.channel.now)
        machine.withdraw(rotation.takeWithdrawn())
    }

    /// Tells the machine who else waits behind a burst that fills the search.
    private func sampleNewest(now: Instant) {
        nextSample = now + SinkLimits.reviewInterval
        guard let newest = try? run.queue.progress()?.newestSequence else { return }
        let first = newest - min(newest, UInt64(SinkLimits.sampledMessages - 1))
        let page = try? run.queue.peek(from: first, limit: SinkLimits.sampledMessages)
        for preview in page?.previews ?? [] { machine.recordSender(ofUnread: SinkMessage(preview)) }
    }

    /// Acknowledges what the destination has confirmed, so that the next owner does not repeat it.
    func finish() {
        try? gate?.flush()
        try? reader.flush()
    }
}
