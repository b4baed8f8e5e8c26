import Base
import NodeAPI
import NodeServices
import Policy

/// One thread's connection to a worker of this node: requests in order, their responses, and the
/// entries of the one queue that it is attached to.
///
/// One thread uses it at a time, and any thread may cancel it. That thread bounds its requests.
package final class NodeChannel: Sendable {
    private struct Mail {
        var lastNumber: UInt32 = 0
        /// The responses that are expected. Each is empty until it arrives.
        var responses: [UInt32: [UInt8]] = [:]
        var pushes: [[UInt8]] = []
        /// The numbers of the current batch of publishes, and how many have no response yet.
        var batch: ClosedRange<UInt32>?
        var openPublishes = 0

        mutating func nextNumber(isExpected: Bool) -> UInt32 {
            lastNumber = max(lastNumber &+ 1, 1)
            if isExpected { responses[lastNumber] = [] }
            return lastNumber
        }

        /// Returns whether to wake the thread. Of a batch, only the last response does that.
        mutating func receive(_ bytes: [UInt8], for number: UInt32) -> Bool {
            guard responses[number]?.isEmpty == true else { return false }
            responses[number] = bytes
            guard batch?.contains(number) == true else { return true }
            openPublishes -= 1
            return openPublishes <= 0
        }
    }

    package let address: WorkerAddress
    package let configuration: ConfigurationStore
    /// Signalled for everything that arrives.
    package let wakeup: any Wakeup
    package let runtime: any ServiceRuntime
    let searchTurns, scanTurns: SearchTurns
    package let cancellation = Cancellation()
    private let gateway: ConnectorGateway
    private let calls: CallTable
    private let receive: ConnectorGateway.Receiver
    private let clock: NodeClock
    private let id: UInt32
    private let mail: Guarded<Mail>

    package init(_ node: AdminGateway) throws(QueueError) {
        let (mail, wakeup) = (Guarded(Mail()), node.runtime.makeWakeup())
        receive = { number, bytes in
            let isExpected = mail.withLock { mail in
                if number == 0 {
                    mail.pushes.append(bytes)
                    return true
                }
                return mail.receive(bytes, for: number)
            }
            if isExpected { wakeup.signal() }
        }
        guard let opened = node.connectors.open(receive) else {
            throw QueueError(.refused(.stopped))
        }
        (id, address) = (opened.0, opened.1)
        (gateway, configuration) = (node.connectors, node.configuration)
        (self.mail, self.wakeup) = (mail, wakeup)
        calls = node.calls
        runtime = node.runtime
        searchTurns = node.searchTurns
        scanTurns = node.scanTurns
        clock = node.clock ?? NodeClock(node.runtime.wallTime, at: node.runtime.now)
    }

    deinit { gateway.close(id) }

    /// Runs blocking work on a thread of its own.
    package static func run<Value: Sendable>(
        on gateway: AdminGateway, _ body: @escaping @Sendable (NodeChannel) throws -> Value
    ) async throws(QueueError) -> Value {
        let channel = try NodeChannel(gateway)
        let result: Result<Value, any Error> = await withCheckedContinuation { continuation in
            let hasStarted = channel.runtime.start(name: "apus-sinks") {
                continuation.resume(returning: Result { try body(channel) })
            }
            if !hasStarted { continuation.resume(returning: .failure(QueueError(.refused(.busy)))) }
        }
        return try result.mapError { $0 as? QueueError ?? QueueError(.unavailable, "\($0)") }.get()
    }

    package var now: Instant { runtime.now }
    package var wallTime: WallTime { clock.plausible(runtime.wallTime, at: now) }
    package var messageTime: WallTime { clock.messageTime(at: now) }

    /// The connection token with which this channel attaches to a queue.
    package var token: UInt64 { ConnectorTicket.make(channel: id, number: 0) }

    /// Whether the channel was cancelled, or the node has stopped. Waiting then ends.
    package var isClosed: Bool { cancellation.isCancelled || !gateway.isConnected }

    package func cancel() {
        cancellation.cancel()
        wakeup.signal()
    }

    package func takePushes() -> [[UInt8]] { mail.withLock { exchange(&$0.pushes, with: []) } }

    // MARK: Requests

    /// Sends a request, to another node if `target` is on one. Returns the number of its response,
    /// which must be taken if it is expected.
    @discardableResult
    package func send(
        _ request: NodeRequest, to target: WorkerAddress? = nil, isExpected: Bool = true
    )
        -> UInt32
    {
        let number = mail.withLock { mail in
            let number = mail.nextNumber(isExpected: isExpected)
            if case .publish = request {
                mail.batch = min(mail.batch?.lowerBound ?? .max, number)...number
                mail.openPublishes += 1
            }
            return number
        }
        let envelope = request.envelope(
            ticket: ConnectorTicket.make(channel: id, number: number),
            to: target.flatMap { $0.node == address.node ? nil : $0 } ?? address)
        deliver(envelope, as: isExpected ? number : nil)
        return number
    }

    /// If the worker cannot get the mail, the reason becomes the response with this number.
    @discardableResult
    private func deliver(_ bytes: [UInt8], as number: UInt32?) -> Bool {
        guard let failure = gateway.post(bytes, on: id) else { return true }
        if let number {
            mail.withLock { _ = $0.receive(AdminResponse.refused(failure).encoded, for: number) }
            wakeup.signal()
        }
        return false
    }

    /// Makes the calls in order without waiting between them, and returns their results. They have
    /// one timeout.
    package func call<Value: Sendable>(each bodies: [NodeCall<Value>]) -> [Result<
        Value, AdminFailure
    >] {
        let results = Guarded<[UInt32: Result<Value, AdminFailure>]>([:])
        let numbers = bodies.map { body in
            let number = mail.withLock { $0.nextNumber(isExpected: true) }
            let work: CallTable.Work = { [receive] node in
                body(node) { result in
                    results.withLock { $0[number] = result }
                    receive(number, AdminResponse.done.encoded)
                }
            }
            let ticket = ConnectorTicket.make(channel: id, number: number)
            calls.add(work, as: ticket) { deliver($0, as: number) }
            return number
        }
        return zip(numbers, wait(for: numbers)).map { number, response in
            if case .refused(let failure) = response { return .failure(failure) }
            return results.withLock { $0[number] } ?? .failure(.unknown)
        }
    }

    package func call<Value: Sendable>(_ body: @escaping NodeCall<Value>) throws(QueueError)
        -> Value
    {
        try call(each: [body])[0].mapError { QueueError(.refused($0)) }.get()
    }

    /// Starts a batch of publishes. After one of them has failed, the worker refuses the rest.
    package func beginBatch() {
        mail.withLock { mail in
            mail.lastNumber |= ConnectorTicket.batchMask
            (mail.batch, mail.openPublishes) = (nil, 0)
        }
    }

    /// Returns the response if it has arrived.
    package func take(_ number: UInt32) -> AdminResponse? {
        let bytes = mail.withLock { mail in
            mail.responses[number]?.isEmpty == false
                ? mail.responses.removeValue(forKey: number) : nil
        }
        return bytes.map { AdminResponse.decode($0) ?? .refused(.malformed) }
    }

    /// Waits for a response, which is `unknown` after the deadline.
    package func wait(for number: UInt32, until deadline: Instant) -> AdminResponse {
        while true {
            let (seen, now) = (wakeup.count, runtime.now)
            if let response = take(number) { return response }
            guard now < deadline, !isClosed else {
                forget(number)
                return .refused(isClosed ? .stopped : .unknown)
            }
            wakeup.wait(after: seen, until: min(deadline, now + ManagementLimits.waitSlice))
        }
    }

    /// Waits for several responses, with one timeout for all.
    package func wait(for numbers: [UInt32?]) -> [AdminResponse?] {
        let deadline = now + ManagementLimits.requestTime
        return numbers.map { $0.map { wait(for: $0, until: deadline) } }
    }

    package func ask(_ request: NodeRequest, within span: Duration = ManagementLimits.requestTime)
        -> AdminResponse
    {
        wait(for: send(request), until: now + span)
    }

    // MARK: The cluster

    package func nodes() throws(QueueError) -> [AdminNode] {
        try call { $0.status($1) }.nodes
    }
}

extension NodeChannel: RequestPort {
    package func post(_ request: NodeRequest) -> UInt32 { send(request) }

    package func forget(_ number: UInt32) { mail.withLock { $0.responses[number] = nil } }

    /// Blocks until the work is done, and returns it. Returns nil at the deadline.
    package func complete<Work: Procedure>(_ work: Work, until deadline: Instant) -> Work? {
        var run = ProcedureRun(work)
        defer { run.cancel(self) }
        while now < deadline, !isClosed {
            let seen = wakeup.count
            let now = runtime.now
            guard let due = run.poll(self, configuration.snapshot, now: now) else {
                return run.work
            }
            wakeup.wait(after: seen, until: min(due, deadline, now + ManagementLimits.waitSlice))
        }
        return nil
    }
}
