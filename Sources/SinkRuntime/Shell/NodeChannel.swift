import Base
import EventLoops
import NodeAPI
import NodeServices
import Policy

/// One thread's connection to a worker of this node: requests in order, their responses, and the
/// entries of the one queue that it is attached to.
///
/// One thread uses it at a time, and any thread may cancel it. That thread bounds its requests.
final class NodeChannel: Sendable {
    private struct Mail {
        var lastNumber: UInt32 = 0
        /// The responses that are expected. Each is empty until it arrives.
        var responses: [UInt32: [UInt8]] = [:]
        var pushes: [[UInt8]] = []
        /// The numbers of the current batch of publishes, and how many have no response yet.
        var batch: ClosedRange<UInt32>?
        var openPublishes = 0

        /// Returns whether to wake the thread. Of a batch, only the last response does that.
        mutating func receive(_ bytes: [UInt8], for number: UInt32) -> Bool {
            guard responses[number]?.isEmpty == true else { return false }
            responses[number] = bytes
            guard batch?.contains(number) == true else { return true }
            openPublishes -= 1
            return openPublishes <= 0
        }
    }

    let address: WorkerAddress
    let configuration: ConfigurationStore
    /// Signalled for everything that arrives.
    let wakeup: Wakeup
    let cancellation = Cancellation()
    private let gateway: ConnectorGateway
    private let clock: NodeClock
    private let id: UInt32
    private let mail: Guarded<Mail>

    init(_ node: AdminGateway) throws(SinkError) {
        let (mail, wakeup) = (Guarded(Mail()), Wakeup())
        let opened = node.connectors.open { number, bytes in
            let isExpected = mail.withLock { mail in
                if number == 0 {
                    mail.pushes.append(bytes)
                    return true
                }
                return mail.receive(bytes, for: number)
            }
            if isExpected { wakeup.signal() }
        }
        guard let opened else { throw SinkError(.refused(.stopped)) }
        (id, address) = (opened.0, opened.1)
        (gateway, configuration) = (node.connectors, node.configuration)
        (self.mail, self.wakeup) = (mail, wakeup)
        clock = node.clock ?? NodeClock(Clocks.wall, at: EventLoop.clock)
    }

    deinit { gateway.close(id) }

    /// Runs blocking work on a thread of its own.
    static func run<Value: Sendable>(
        on gateway: AdminGateway, _ body: @escaping @Sendable (NodeChannel) throws -> Value
    ) async throws(SinkError) -> Value {
        let channel = try NodeChannel(gateway)
        let result: Result<Value, any Error> = await withCheckedContinuation { continuation in
            let hasStarted = DetachedThread.start(name: "apus-sinks") {
                continuation.resume(returning: Result { try body(channel) })
            }
            if !hasStarted { continuation.resume(returning: .failure(SinkError(.refused(.busy)))) }
        }
        return try result.mapError { $0 as? SinkError ?? SinkError(.unavailable, "\($0)") }.get()
    }

    var wallTime: WallTime { clock.plausible(Clocks.wall, at: EventLoop.clock) }
    var messageTime: WallTime { clock.messageTime(at: EventLoop.clock) }

    /// The connection token with which this channel attaches to a queue.
    var token: UInt64 { ConnectorTicket.make(channel: id, number: 0) }

    /// Whether the channel was cancelled, or the node has stopped. Waiting then ends.
    var isClosed: Bool { cancellation.isCancelled || !gateway.isConnected }

    func cancel() {
        cancellation.cancel()
        wakeup.signal()
    }

    func takePushes() -> [[UInt8]] { mail.withLock { exchange(&$0.pushes, with: []) } }

    // MARK: Requests

    /// Sends a request, to another node if `target` is on one. Returns the number of its response,
    /// which must be taken if it is expected.
    @discardableResult
    func send(_ request: NodeRequest, to target: WorkerAddress? = nil, isExpected: Bool = true)
        -> UInt32
    {
        let number = mail.withLock { mail in
            mail.lastNumber = max(mail.lastNumber &+ 1, 1)
            if isExpected { mail.responses[mail.lastNumber] = [] }
            if case .publish = request {
                mail.batch = min(mail.batch?.lowerBound ?? .max, mail.lastNumber)...mail.lastNumber
                mail.openPublishes += 1
            }
            return mail.lastNumber
        }
        let envelope = request.envelope(
            ticket: ConnectorTicket.make(channel: id, number: number),
            to: target.flatMap { $0.node == address.node ? nil : $0 } ?? address)
        if let failure = gateway.post(envelope, on: id), isExpected {
            mail.withLock { _ = $0.receive(AdminResponse.refused(failure).encoded, for: number) }
            wakeup.signal()
        }
        return number
    }

    /// Whether the cluster is known to work with an earlier version.
    func lacks(_ version: ClusterVersion) -> Bool {
        if case .versions(let versions) = ask(.versions) {
            versions.active < version
        } else {
            false
        }
    }

    func require(_ version: ClusterVersion, for feature: String) throws(SinkError) {
        if lacks(version) {
            throw SinkError(
                .notFinalized,
                "\(feature) need cluster version \(version.rawValue); "
                    + "upgrade every node, then run `apus ctl cluster finalize`")
        }
    }

    /// Starts a batch of publishes. After one of them has failed, the worker refuses the rest.
    func beginBatch() {
        mail.withLock { mail in
            mail.lastNumber |= ConnectorTicket.batchMask
            (mail.batch, mail.openPublishes) = (nil, 0)
        }
    }

    /// Returns the response if it has arrived.
    func take(_ number: UInt32) -> AdminResponse? {
        let bytes = mail.withLock { mail in
            mail.responses[number]?.isEmpty == false
                ? mail.responses.removeValue(forKey: number) : nil
        }
        return bytes.map { AdminResponse.decode($0) ?? .refused(.malformed) }
    }

    /// Waits for a response, which is `unknown` after the deadline.
    func wait(for number: UInt32, until deadline: Instant) -> AdminResponse {
        while true {
            let (seen, now) = (wakeup.count, EventLoop.clock)
            if let response = take(number) { return response }
            guard now < deadline, !isClosed else {
                mail.withLock { $0.responses[number] = nil }
                return .refused(isClosed ? .stopped : .unknown)
            }
            wakeup.wait(after: seen, until: min(deadline, now + SinkLimits.waitSlice))
        }
    }

    /// Waits for several responses, with one timeout for all.
    func wait(for numbers: [UInt32?]) -> [AdminResponse?] {
        let deadline = EventLoop.clock + SinkLimits.requestTime
        return numbers.map { $0.map { wait(for: $0, until: deadline) } }
    }

    func ask(_ request: NodeRequest, within span: Duration = SinkLimits.requestTime)
        -> AdminResponse
    {
        wait(for: send(request), until: EventLoop.clock + span)
    }

    // MARK: The cluster

    func nodes() throws(SinkError) -> [AdminNode] {
        let response = ask(.nodes)
        guard case .nodes(let nodes) = response else { throw SinkError(response) }
        return nodes
    }

    /// Applies a batch, and waits until this node's configuration includes it. Returns the
    /// revision, or nil if a condition does not hold.
    func change(_ batch: [StoredChange]) throws(SinkError) -> UInt64? {
        let response = ask(.changeConfiguration(batch), within: SinkLimits.requestTime * 2)
        let unknown = SinkError(
            .unknown, "the system range did not respond in time; the change may still be applied")
        guard case .configurationChanged(let outcome) = response else {
            throw response == .refused(.unknown) && !batch.isEmpty ? unknown : SinkError(response)
        }
        switch outcome {
        case .conflict: return nil
        case .full:
            let most = configuration.snapshot.count(of: .connector)
            throw SinkError(
                .quotaExceeded,
                "there are \(most) sinks and sources; delete some, or finalize the upgrade")
        case .applied(let revision, _):
            let deadline = EventLoop.clock + SinkLimits.requestTime
            while configuration.snapshot.revision < revision {
                guard EventLoop.clock < deadline, !isClosed else { throw unknown }
                ThreadPause.wait(for: .milliseconds(2))
            }
            return revision
        }
    }

    /// Stores a record if its revision is still `old`, or with nil if it is new. See `change`.
    func put(_ record: some StoredRecord, replacing old: UInt64?) throws(SinkError) -> UInt64? {
        guard let put = try? StoredChange.put(record, if: old.map { .revision($0) } ?? .absent)
        else { throw SinkError(.definitionInvalid, record.problem ?? "") }
        return try change([put])
    }

    /// Stores what `change` makes of the current record. Repeats if another change comes first.
    func update<Record: StoredRecord>(
        _ key: StoredKey, _ subject: String, if condition: StoredChange.Condition,
        until deadline: Instant,
        _ change: (Record?, StoredConfiguration) throws(SinkError) -> Record
    ) throws(SinkError) -> (old: Record?, new: Record, revision: UInt64) {
        repeat {
            let configuration = try currentConfiguration()
            let old: Versioned<Record>? = configuration.record(key)
            guard condition.holds(old?.revision) else {
                throw SinkError(
                    .conditionFailed,
                    "\(subject) is not in the state that If-Match or If-None-Match "
                        + "requires; nothing was changed")
            }
            let new = try change(old?.record, configuration)
            if let old, old.record == new { return (new, new, old.revision) }
            if let revision = try put(new, replacing: old?.revision) {
                return (old?.record, new, revision)
            }
        } while EventLoop.clock < deadline
        throw SinkError(.conflict, "\(subject) keeps changing; retry")
    }

    /// Removes a tombstone. Returns true once this node sees that, also if another node was faster.
    func remove(_ key: StoredKey, revision: UInt64) -> Bool {
        (try? change([.delete(key, if: .revision(revision))]) ?? change([])) != nil
    }

    /// The configuration with every change that was made on any node before this call.
    func currentConfiguration() throws(SinkError) -> StoredConfiguration {
        let revision = try change([])
        let snapshot = configuration.snapshot
        // A replica that is being rebuilt starts again from an older revision.
        guard let revision, snapshot.revision >= revision else { throw SinkError(.refused(.busy)) }
        return snapshot
    }
}

extension AdminResponse {
    /// The result of a `ConnectorRequest`, or nil if it has failed.
    var bytes: [UInt8]? { if case .bytes(let bytes) = self { bytes } else { nil } }
}
