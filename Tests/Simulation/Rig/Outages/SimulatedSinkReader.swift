import Base
import Broker
import Inbox
import MQTT
import NodeAPI
import SinkRuntime
import Sinks

/// One process's part in a sink. It takes the place of the sink's threads, and runs the real
/// `OwnerElection` and `ReaderCredit`. One request is in flight at a time.
final class SimulatedSinkReader {
    private enum Request {
        case show, subscribe, progress
        case attach(OwnerEpoch)
        /// `isStale` tells whether another reader had attached before it was sent.
        case acknowledge([UInt8], isStale: Bool)
    }

    private static let queue = AdminSessionName(
        tenant: .standard,
        clientID: SinkQueueID.partition(0, of: 1, origin: SinkQueueID.origin(name: "s", number: 1)))
    private static let session = SessionName(tenant: queue.tenant.bytes, clientID: queue.clientID)
    private static let timeout = Duration.seconds(3)
    /// The time for which the reader holds messages before the destination has them.
    private static let batchTime = Duration.milliseconds(300)

    let restartCount: Int
    private let rig: Rig
    private let index: Int
    private var election: OwnerElection
    private var credit: ReaderCredit?
    private var epoch = OwnerEpoch.none
    private var channel: UInt32
    private var number: UInt32 = 0
    private var pending: (request: Request, ticket: UInt64, until: Instant)?
    private var batch: [(payload: [UInt8], receipt: QueueReceipt)] = []
    private var readCount = 0
    private var reviewsAt = Instant.zero
    private var sendsAt = Instant.zero

    init(_ rig: Rig, worker: Int) {
        self.rig = rig
        index = worker
        restartCount = rig.restartCount(of: worker)
        channel = UInt32(restartCount) << 16
        election = OwnerElection(
            queue: Self.queue.clientID, node: rig.rigWorkers[worker].worker.address.node)
    }

    private var worker: Worker { rig.rigWorkers[index].worker }
    private var token: UInt64 { ConnectorTicket.make(channel: channel, number: 0) }

    func act(_ sink: SinkWorkload, _ journal: inout Journal) {
        let responses = rig.rigWorkers[index].port.adminResponses[readCount...]
        readCount = responses.endIndex
        for (ticket, bytes) in responses {
            if ticket == token {
                credit?.receive(bytes, now: rig.now) { batch.append(($0?.payload ?? [], $1)) }
            } else if ticket == pending?.ticket {
                complete(AdminResponse.decode(bytes), sink, &journal)
            }
        }
        if let pending, rig.now >= pending.until { complete(nil, sink, &journal) }
        if let message = credit?.grant(now: rig.now) {
            var writer = ByteWriter()
            message.encode(into: &writer)
            send(.credit(writer.array), as: nil)
        }
        if pending == nil { beginRequest(sink, &journal) }
    }

    private func beginRequest(_ sink: SinkWorkload, _ journal: inout Journal) {
        if rig.now >= reviewsAt {
            send(.query(InboxQuery.show(Self.session).encoded), as: .show)
        } else if !batch.isEmpty, rig.now >= sendsAt,
            let command = credit?.acknowledge(batch.map(\.receipt)).encoded
        {
            for one in batch {
                sink.deliver(String(decoding: one.payload, as: UTF8.self), &journal)
            }
            (batch, sendsAt) = ([], rig.now + Self.batchTime)
            send(.command(command), as: .acknowledge(command, isStale: epoch < sink.epoch))
        } else if let due = credit?.checkAt, rig.now >= due {
            let query = InboxQuery.progress(ProgressQuery(session: Self.session))
            send(.query(query.encoded), as: .progress)
        }
    }

    private func complete(
        _ response: AdminResponse?, _ sink: SinkWorkload, _ journal: inout Journal
    ) {
        guard let request = pending.take()?.request else { return }
        let result: [UInt8]? = if case .bytes(let bytes) = response { bytes } else { nil }
        switch request {
        case .show:
            reviewsAt = rig.now + .seconds(1)
            if let result { review(SessionSummary.decode(result) ?? SessionSummary(), sink) }
        case .attach(let granted):
            guard let result, InboxResult.status(of: result) == .ok else { return }
            sink.recordAttach(granted, &journal)
            (epoch, batch, reviewsAt) = (granted, [], rig.now)
            credit = ReaderCredit(Self.session, granted, window: (messages: 64, bytes: 1 << 20))
        case .subscribe: if case .subscribed = response { sink.recordSubscription() }
        case .progress: credit?.check(result.flatMap { QueueProgress.decode($0) }, now: rig.now)
        case .acknowledge(let command, let isStale):
            guard let result else { return send(.command(command), as: request) }
            if BatchResult.decode(result)?.statuses != [.ok] {
                credit = nil
            } else if isStale {
                journal.fail("sink: a replaced reader removed messages, at \(rig.milliseconds)")
            }
        }
    }

    private func review(_ summary: SessionSummary, _ sink: SinkWorkload) {
        sink.queuedCount = Int(summary.queuedMessages)
        if !summary.isAttached || summary.ownerEpoch != epoch { credit = nil }
        guard credit != nil else { return attachIfDue(after: summary) }
        guard sink.subscribedSince == nil else { return }
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        let subscription = AdminSubscription(filter: Array(sink.filter.utf8), options: options)
        send(.subscribe(epoch, subscription), as: .subscribe)
    }

    private func attachIfDue(after summary: SessionSummary) {
        let owner = summary.owner.map { (node: $0.node, isAble: true) }
        let candidates = worker.host.nodeRegistry.alive
        guard election.shouldAttach(owner, among: candidates, now: rig.now, isAble: { true })
        else { return }
        channel += 1
        let next = OwnerEpoch(summary.ownerEpoch.rawValue + 1)
        let command = AttachCommand(
            session: Self.session, principal: [], ownerEpoch: next, address: worker.address,
            connectionToken: token, cleanStart: false, expirySeconds: .max,
            limits: QueueLimits(messagesMax: 65_000, bytesMax: 1 << 30, policy: .backpressure))
        send(.command(InboxCommand.attach(command).encoded), as: .attach(next))
    }

    private func send(_ action: ConnectorRequest.Action, as request: Request?) {
        number += 1
        let ticket = ConnectorTicket.make(channel: channel, number: number)
        if let request { pending = (request, ticket, rig.now + Self.timeout) }
        rig.beginTurn(index)
        NodeRequest.connector(ConnectorRequest(Self.queue, action))
            .envelope(ticket: ticket, to: worker.address)
            .withUnsafeBytes { worker.receiveOutside($0) }
    }
}
