import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// Fills one partition of a sink from a stream, as a worker does for a persistent reader. The
/// stream's partitions are divided among the sink's.
///
/// Confined to the partition's thread. It stays a few pages ahead of the destination.
final class StreamFeeder {
    private struct State {
        let partitions: StreamPartitions
        var reader: StreamReader
        var stored: StreamCursor
        /// When `StreamReader.excuseTrimming` ends.
        let excusedUntil: Instant
    }

    private static let subscription = StoredSubscription(filter: Array("$stream".utf8), options: 1)
    /// It fills the queue to a half, with pages of a quarter. The last page thus always fits.
    static let fillDivisor: UInt64 = 2
    private static let pageDivisor: UInt64 = 4
    /// The pause at the end of the stream, and while the queue is long.
    private static let pollInterval = Duration.milliseconds(100)

    private let run: PartitionRun
    private let sink: SinkDefinition
    private let position: SinkPosition
    private let filters: [[UInt8]]
    private var state: State?
    private var unread = UnreadPartitions()
    private var due = Instant.zero
    /// Whether it feeds nothing more until messages leave the queue.
    private(set) var isFull = false
    /// When the size of the queue was last queried, and the `searchWindow` of that step.
    private var queriedAt = Instant.zero
    private var queriedWindow: ReaderCredit.Amount = (0, 0)
    private(set) var failure: ConnectorFailure?

    init(_ run: PartitionRun, _ sink: SinkDefinition) {
        self.run = run
        self.sink = sink
        position = SinkPosition(sink, partition: run.partition)
        filters = position.filters
    }

    /// Where a sink begins that has not read its stream yet.
    static func cursor(
        for sink: SinkDefinition, in configuration: StoredConfiguration, _ channel: NodeChannel
    )
        throws(QueueError) -> (StreamBounds, StreamCursor)
    {
        let record = try stream(of: sink, in: configuration)
        if let start = StreamStart(sink.source?.start ?? "", in: record, now: channel.wallTime) {
            let bounds = try StreamPartitions(record, channel).bounds(
                at: start, resolvesOldest: true)
            if let cursor = bounds.cursor { return (bounds, cursor) }
        }
        throw startInvalid
    }

    static let startInvalid = QueueError(
        .definitionInvalid, "from.start is not in the stream; write " + StreamStart.forms)

    static func stream(of sink: SinkDefinition, in configuration: StoredConfiguration)
        throws(QueueError) -> StoredStream
    {
        let name = sink.source?.stream ?? ""
        guard let record = configuration.stream(name, in: sink.homeTenant)?.record,
            !record.isDeleted
        else {
            throw QueueError(
                .definitionInvalid,
                "from.stream: tenant '\(sink.homeTenant)' has no stream '\(name)'; create it first")
        }
        return record
    }

    static func storedCursor(of queue: ManagedQueue) throws(QueueError) -> StreamCursor? {
        StoredReplay.decodeList(try queue.query(.replays(queue.session)))?.first?.cursor
    }

    /// Stores the first cursor of a queue, and returns its current one. After a deletion of its
    /// stream, a sink reads all of the next one. A handover limits how late it begins.
    static func open(
        _ sink: SinkDefinition, _ queue: ManagedQueue, _ epoch: OwnerEpoch,
        during handover: SinkHandover? = nil
    )
        throws(QueueError) -> (StoredStream, StreamCursor)
    {
        let configuration = try queue.channel.currentConfiguration()
        let record = try stream(of: sink, in: configuration)
        guard let stored = try storedCursor(of: queue) else {
            var (bounds, first) = try cursor(for: sink, in: configuration, queue.channel)
            first = bounds.cursor(beginningAt: queue.channel.messageTime) ?? first
            if let handover, handover.streamNumber == record.number {
                first.moveBack(to: handover.streamStarts)
            }
            return (record, try propose(.open, first, queue, epoch))
        }
        if stored.layout == record.layout { return (record, stored) }
        guard stored.layout.number == AbandonedPosition.nextStreamNumber else {
            throw QueueError(.unavailable, "its position in an earlier stream is being closed")
        }
        let first = try StreamPartitions(record, queue.channel)
            .bounds(at: .earliest, resolvesOldest: true).cursor
        return (record, try propose(.open, first ?? stored, queue, epoch))
    }

    static func propose(
        _ action: FeedCommand.Action, _ cursor: StreamCursor, _ queue: ManagedQueue,
        _ epoch: OwnerEpoch
    )
        throws(QueueError) -> StreamCursor
    {
        let command = FeedCommand(queue.session, epoch, StoredReplay(subscription, cursor), action)
        guard let result = FeedResult.decode(try queue.propose(.feed(command))) else { throw .lost }
        return result.cursor
    }

    /// Feeds at most one page. Returns when to call it again at the latest. The queue may grow to
    /// `searchWindow`, if that is more than usual and the cluster version allows it. `lastRemoval`
    /// is when a message last left the queue.
    func step(searchWindow: ReaderCredit.Amount, lastRemoval: Instant) -> Instant {
        let now = run.channel.now
        guard now >= due else { return due }
        // The response to the query wakes this thread for another step. With a queue that stays
        // full, that would be a busy loop. The pause therefore grows with the time since a removal.
        let unchanged = queriedAt > lastRemoval ? queriedAt - lastRemoval : .zero
        let nextQuery = queriedAt + min(unchanged, Self.pollInterval)
        if isFull, searchWindow == queriedWindow, now < nextQuery { return nextQuery }
        queriedAt = now
        queriedWindow = searchWindow
        do {
            var current = if let known = state.take() { known } else { try begin() }
            let queue = try run.queue.summary()
            let limit = run.definition.queueLimits.bytesMax &- 1
            let window = searchWindow
            let messagesMax = max(UInt64(StreamLimits.fedMessages), UInt64(window.messages))
            let bytesMax = min(
                max(StreamLimits.fedBytes, UInt64(window.bytes)), limit / Self.fillDivisor)
            let hasRoom = queue.queuedMessages < messagesMax && queue.queuedBytes < bytesMax
            isFull = !hasRoom
            if hasRoom {
                try feed(
                    &current,
                    bytesMax: Int(min(limit / Self.pageDivisor, UInt64(StreamLimits.pageBytes))))
            }
            state = current
            failure = nil
            return hasRoom ? due : run.channel.now + Self.pollInterval
        } catch {
            failure = ConnectorFailure(
                error.kind == .unavailable ? .temporary : .configuration,
                "cannot read the stream: \(error)")
            due = run.channel.now + SinkLimits.reviewInterval
            return due
        }
    }

    private func begin() throws(QueueError) -> State {
        unread.reset(run.channel)
        let (record, cursor) = try Self.open(sink, run.queue, run.epoch)
        var reader = StreamReader(
            cursor, tenant: sink.homeTenant.bytes, filter: filters.count == 1 ? filters[0] : [],
            isOwn: position.reads)
        let configuration = run.channel.configuration.snapshot
        if let (bounds, first) = try? Self.cursor(for: sink, in: configuration, run.channel),
            first.hasPosition(of: cursor)
        {
            reader.excuseTrimming(before: bounds.oldestStarts)
            reader.begin(at: bounds.start, now: run.channel.messageTime)
        }
        return State(
            partitions: StreamPartitions(record, run.channel), reader: reader, stored: cursor,
            excusedUntil: run.channel.now + StreamReader.excuseTime)
    }

    private func feed(_ state: inout State, bytesMax: Int) throws(QueueError) {
        if run.channel.now > state.excusedUntil { state.reader.excuseTrimming(before: []) }
        guard var read = state.reader.nextRead(now: run.channel.messageTime) else {
            for partition in state.reader.partitions { state.reader.resume(partition) }
            due = run.channel.now + Self.pollInterval
            return try passUnreadPartitions(&state)
        }
        read.bytesMax = bytesMax
        let receiver = InsertCommand.Receiver(
            clientID: run.queue.name.clientID, incarnation: run.incarnation,
            options: DeliveryOptions(qos: 1))
        let terms = InsertTerms(limits: run.definition.queueLimits)
        let origin = run.record.origin
        var messages: [InsertCommand.Message] = []
        var counts = SinkCounts()
        let page =
            try state.reader.isSeeking
            ? state.partitions.read(read) : state.partitions.readWithExpired(read)
        let isNewGap = state.reader.receive(page) { item in
            let topic = UnsafeRawBufferPointer(rebasing: item.record[item.view.topic.range])
            guard !item.record[item.view.clientID.range].elementsEqual(origin),
                filters.count <= 1
                    || filters.contains(where: {
                        $0.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
                    })
            else { return .skipped }
            guard item.view.remainingExpiry(at: read.now) != 0 else {
                counts.expired += 1
                return .skipped
            }
            messages.append(.init(record: Array(item.record), terms: terms, receivers: [receiver]))
            return .taken
        }
        if isNewGap {
            let end = page.items.first?.offset ?? page.next
            run.countGap(from: read.offset, to: end, in: state.partitions.record, filters)
        }
        // A sink has no message that could tell a gap, so it only counts it.
        state.reader.forgetGaps()
        if try store(messages, &state) { run.account(counts) }
    }

    /// Called when the sink has caught up.
    private func passUnreadPartitions(_ state: inout State) throws(QueueError) {
        let cursor = state.reader.cursor
        let read = state.reader.partitions
        let others = cursor.offsets.indices.filter { position.reads($0) && !read.contains($0) }
        guard !others.isEmpty else { return }
        let offsets = unread.advance(cursor.offsets, in: others, of: state.partitions)
        state.reader.rewind(to: StreamCursor(cursor.layout, offsets: offsets))
        try store([], &state)
    }

    /// Queues messages and stores the reader's cursor. Returns false if they must be read again.
    @discardableResult
    private func store(_ messages: [InsertCommand.Message], _ state: inout State)
        throws(QueueError) -> Bool
    {
        guard state.reader.cursor != state.stored else { return true }
        let insert = InboxCommand.insert(
            InsertCommand(tenant: sink.homeTenant.bytes, messages: messages))
        state.stored = try Self.propose(
            .advance(from: state.stored, insert: insert.encoded), state.reader.cursor, run.queue,
            run.epoch)
        guard state.stored.layout == state.reader.cursor.layout else { throw .lost }
        if state.stored == state.reader.cursor { return true }
        state.reader.rewind(to: state.stored)
        return false
    }
}
