import Base
import EventLoops
import NodeAPI
import NodeSetup
import Policy

/// Sends requests to a node from outside its loops. Requests are posted to a worker's mailbox, and
/// responses are passed to the caller's completion handler.
///
/// ```
///   any thread --request--> worker's mailbox --> worker --> ranges --> ... --> complete
///        ^                                                                         |
///        +------------------------ completion, on the loop's thread ---------------+
/// ```
/// Shared by all threads. Created before the node, so that requests get a response during startup.
/// Bounded by `NodeRequestLimits.openMax` and `openBytesMax`; requests beyond those limits are
/// rejected immediately. It holds no policy about responses. A request for another node goes to a
/// local worker, which forwards it.
package final class AdminGateway: Sendable {
    /// Receives a response on a loop's thread. It must not block.
    package typealias Completion = @Sendable (AdminResponse) -> Void

    /// The worker that a request is addressed to.
    package enum Target: Equatable, Sendable {
        /// A worker chosen by the number. The same number always selects the same worker, so such
        /// requests are executed in order.
        case any(UInt64)
        case address(WorkerAddress)
    }

    /// A pending request.
    private struct Open {
        var byteCount: Int
        var completion: Completion
    }

    private struct Table {
        var configuration: ConfigurationStore
        var clock: NodeClock?
        var journals: [JournalEntry.Topic: NodeJournal] = [:]
        var open: [UInt64: Open] = [:]
        var byteCount = 0
        var nextTicket: UInt64 = 1
        var seriesCount: UInt64 = 0
        var handles: [any RequestMailbox] = []
        var node = NodeID(0)
        /// The number of loops that have a worker.
        var workers = 0
        var queuedBytes: @Sendable () -> Int = { 0 }
        var isClosed = false
        var isListening = false
        var obstacle = ""
        /// Whether `clusterInit` is still allowed, that is, startup has not found a cluster for the
        /// node.
        var mayInit = true
        /// The ticket of a `clusterInit` request that is waiting for the thread that starts the
        /// node.
        var initTicket: UInt64?
        var isStartCancelled = false
        /// The barrier at which the thread that starts the node waits.
        var readiness: Readiness?

        var isInitWanted: Bool { initTicket.flatMap { open[$0] } != nil }
    }

    private let table: Guarded<Table>
    private let access: AccessControl?
    /// The metrics of the node's services.
    package let serviceMetrics = ServiceMetricRegistry(reservedNames: MetricFamily.builtInNames)
    /// Carries the requests of sinks and sources.
    package let connectors: ConnectorGateway
    package let calls = CallTable()
    package let runtime: any ServiceRuntime
    /// The turns of searches in streams, and those of scans for the longest queues.
    package let searchTurns, scanTurns: SearchTurns

    /// This node's view of the replicated configuration.
    package var configuration: ConfigurationStore { table.withLock { $0.configuration } }

    /// `configuration` stands in until the node connects its own.
    package init(
        configuration: ConfigurationStore = ConfigurationStore(), access: AccessControl? = nil,
        runtime: any ServiceRuntime = SystemRuntime()
    ) {
        table = Guarded(Table(configuration: configuration))
        self.access = access
        self.runtime = runtime
        connectors = ConnectorGateway(seed: runtime.randomNumber())
        searchTurns = SearchTurns(runtime)
        scanTurns = SearchTurns(runtime)
    }

    package var inspector: AccessInspector {
        access?.inspector ?? AccessInspector(store: configuration)
    }

    /// Nil for a node without `AccessControl`.
    package var loginRequirement: LoginRequirement? { access?.loginRequirement }

    /// The journals that the workers serve to all nodes.
    package subscript(topic: JournalEntry.Topic) -> NodeJournal? {
        get { table.withLock { $0.journals[topic] } }
        set { table.withLock { $0.journals[topic] = newValue } }
    }

    package var node: NodeID { table.withLock { $0.node } }
    package var workers: Int { table.withLock { $0.workers } }

    /// The size of all stored queues of the cluster.
    package var queuedBytes: Int { table.withLock { $0.queuedBytes }() }

    /// Sets the loops' handles, once the loops are running.
    package func connect(
        _ loops: [any RequestMailbox], node: NodeID, workers: Int,
        _ configuration: ConfigurationStore, queuedBytes: @escaping @Sendable () -> Int = { 0 }
    ) {
        refuseInit()
        connectors.connect(loops.filter { Int($0.worker.rawValue) < workers }, node: node)
        table.withLock { table in
            table.handles = loops
            table.configuration = configuration
            table.node = node
            table.workers = workers
            table.queuedBytes = queuedBytes
        }
    }

    /// Every worker of the node; empty before the loops run.
    package var addresses: [WorkerAddress] {
        let (node, workers) = table.withLock { ($0.node, $0.workers) }
        return (0..<workers).map { WorkerAddress(node: node, worker: WorkerIndex(UInt16($0))) }
    }

    /// What the node is waiting for before its loops run; empty if it has not reported anything.
    package var obstacle: String { table.withLock { $0.obstacle } }

    package func note(obstacle: String) { table.withLock { $0.obstacle = obstacle } }

    /// Whether the client listeners accept connections. The loops respond to requests before that.
    package var isListening: Bool { table.withLock { $0.isListening } }

    package func markListening() { table.withLock { $0.isListening = true } }

    /// The number of pending requests.
    package var openCount: Int { table.withLock { $0.open.count } }

    /// Returns the series for what one HTTP request sends together.
    package func makeSeries(of requests: [NodeRequest]) -> PublishSeries {
        let number = table.withLock { table in
            table.seriesCount += 1
            // Nodes behind a load balancer count alike, so each starts elsewhere.
            return table.seriesCount &+ table.node.rawValue &* 0x9E37_79B9_7F4A_7C15
        }
        return PublishSeries(of: requests, number: number)
    }

    /// Sends a request and returns its ticket, or nil if it is rejected immediately. `completion`
    /// is called exactly once, on this thread or a loop's, unless the request is cancelled first.
    @discardableResult
    package func ask(
        _ request: NodeRequest, _ target: Target, series: PublishSeries = .shared,
        _ completion: @escaping Completion
    ) -> UInt64? {
        if case .changeConfiguration(let batch) = request, !StoredChange.fits(batch) {
            completion(.refused(.tooLarge))
            return nil
        }
        guard let envelope = open(target, series, completion, encode: request.envelope) else {
            return nil
        }
        post(envelope.bytes, for: envelope)
        return envelope.ticket
    }

    /// Like `ask`, for requests to this node, whose `worker` is that of `Target.any`. Those of one
    /// worker travel as one call, without encoding, so one turn begins them all, in order.
    /// `completion` also gets the request's position. Returns the tickets.
    package func ask(
        inOrder requests: [(request: NodeRequest, worker: UInt64)],
        _ completion: @escaping @Sendable (Int, AdminResponse) -> Void
    ) -> [UInt64] {
        let series = makeSeries(of: requests.map(\.request))
        var pages: [(handle: any RequestMailbox, items: [(NodeRequest, ticket: UInt64)])] = []
        for index in requests.indices {
            let request = requests[index].request
            let envelope = open(
                .any(requests[index].worker), series, { completion(index, $0) },
                heldBytes: request.messageBytes)
            guard let envelope else { continue }
            let loop = envelope.handle.worker
            let page = pages.firstIndex { $0.handle.worker == loop } ?? pages.count
            if page == pages.count { pages.append((envelope.handle, [])) }
            pages[page].items.append((request, envelope.ticket))
        }
        for (handle, items) in pages {
            calls.add({ $0.carryOut(items) }, as: items[0].ticket) { mail in
                let isPosted = handle.post(mail)
                if !isPosted { for item in items { finish(item.ticket, .refused(.busy)) } }
                return isPosted
            }
        }
        return pages.flatMap { $0.items.map(\.ticket) }
    }

    /// Like `ask`, for a call. `worker` selects a worker as `Target.any` does.
    @discardableResult
    package func call<Value>(
        worker: UInt64 = 0, _ body: @escaping NodeCall<Value>,
        _ completion: @escaping @Sendable (Result<Value, AdminFailure>) -> Void
    ) -> UInt64? {
        let refuse: Completion = { if case .refused(let why) = $0 { completion(.failure(why)) } }
        guard let envelope = open(.any(worker), .shared, refuse) else { return nil }
        let ticket = envelope.ticket
        let work: CallTable.Work = { [weak self] node in
            body(node) { if self?.take(ticket) != nil { completion($0) } }
        }
        calls.add(work, as: ticket) { post($0, for: envelope) }
        return ticket
    }

    /// Makes a request pending, or refuses it and returns nil. `heldBytes` is the size of what it
    /// holds without encoding.
    private func open(
        _ target: Target, _ series: PublishSeries, _ completion: @escaping Completion,
        heldBytes: Int = 0, encode: (UInt64, WorkerAddress) -> [UInt8] = { _, _ in [] }
    ) -> Envelope? {
        let outcome = table.withLock { admit(target, series, completion, heldBytes, encode, &$0) }
        switch consume outcome {
        case .success(let envelope): return envelope
        case .failure(let refusal):
            completion(.refused(refusal))
            return nil
        }
    }

    @discardableResult
    private func post(_ mail: [UInt8], for envelope: Envelope) -> Bool {
        let isPosted = envelope.handle.post(mail)
        if !isPosted { finish(envelope.ticket, .refused(.busy)) }
        return isPosted
    }

    /// An encoded request and the loop to post it to.
    private struct Envelope {
        var ticket: UInt64
        var bytes: [UInt8]
        var handle: any RequestMailbox
    }

    private func admit(
        _ target: Target, _ series: PublishSeries, _ completion: @escaping Completion,
        _ heldBytes: Int, _ encode: (UInt64, WorkerAddress) -> [UInt8], _ table: inout Table
    ) -> Result<Envelope, AdminFailure> {
        guard !table.isClosed else { return .failure(.stopped) }
        guard !table.handles.isEmpty else { return .failure(.starting) }
        guard table.open.count < NodeRequestLimits.openMax else { return .failure(.busy) }
        let address: WorkerAddress
        switch target {
        case .any(let number):
            let worker = UInt16(truncatingIfNeeded: number % UInt64(table.workers))
            address = WorkerAddress(node: table.node, worker: WorkerIndex(worker))
        case .address(let wanted): address = wanted
        }
        let ticket = series.ticket(number: table.nextTicket)
        let bytes = encode(ticket, address)
        let size = heldBytes + bytes.count
        guard size <= NodeRequestLimits.requestBytesMax else { return .failure(.tooLarge) }
        guard table.byteCount + size <= NodeRequestLimits.openBytesMax else {
            return .failure(.busy)
        }
        // Any worker can forward a request to another node. Always use the same one for a given
        // target, to preserve order.
        let worker =
            address.node == table.node
            ? address.worker : WorkerIndex(address.worker.rawValue % UInt16(table.workers))
        guard let handle = table.handles.first(where: { $0.worker == worker }) else {
            return .failure(.moved)
        }
        table.nextTicket += 1
        table.byteCount += size
        table.open[ticket] = Open(byteCount: size, completion: completion)
        return .success(Envelope(ticket: ticket, bytes: bytes, handle: handle))
    }

    /// Cancels a request; its `completion` is not called.
    package func giveUp(_ ticket: UInt64) { _ = take(ticket) }

    /// The same for the requests of `ask(inOrder:)`. A loop that is stuck must not keep them,
    /// because they no longer count towards the limits.
    package func giveUp(inOrder tickets: [UInt64]) {
        for ticket in tickets where take(ticket) != nil { _ = calls.take(ticket) }
    }

    /// Completes a request with a worker's encoded response.
    package func complete(_ ticket: UInt64, _ encoded: [UInt8]) {
        if ConnectorTicket.matches(ticket) { return connectors.complete(ticket, encoded) }
        complete(ticket, with: AdminResponse.decode(encoded) ?? .refused(.malformed))
    }

    /// A change of the configuration completes only when it is in force on this node, so that the
    /// caller can read it back.
    package func complete(_ ticket: UInt64, with response: AdminResponse) {
        if ConnectorTicket.matches(ticket) { return connectors.complete(ticket, response.encoded) }
        guard case .configurationChanged(.applied(let revision, _)) = response else {
            return finish(ticket, response)
        }
        let isWaiting = configuration.wait(for: revision) { self.finish(ticket, response) }
        if !isWaiting { finish(ticket, .refused(.unknown)) }
    }

    private func finish(_ ticket: UInt64, _ response: AdminResponse) {
        take(ticket)?.completion(response)
    }

    private func take(_ ticket: UInt64) -> Open? {
        table.withLock { table in
            guard let open = table.open.removeValue(forKey: ticket) else { return nil }
            table.byteCount -= open.byteCount
            return open
        }
    }

    /// Called when the loops have stopped. Rejects all pending and future requests.
    package func close() {
        connectors.connect([], node: node)
        calls.removeAll()
        let left = table.withLock { table in
            table.isClosed = true
            table.handles = []
            table.byteCount = 0
            defer { table.open = [:] }
            return table.open.values.map(\.completion)
        }
        for completion in left { completion(.refused(.stopped)) }
    }
}

/// Lets another thread interrupt the thread that starts the node, which may wait for other nodes.
extension AdminGateway {
    /// Makes `NodeOptions.start` fail within a few seconds, unless it has already succeeded.
    package func cancelStart() {
        table.withLock { table in
            table.isStartCancelled = true
            table.readiness?.abandon()
        }
    }

    package var isStartCancelled: Bool { table.withLock { $0.isStartCancelled } }

    package func abandonOnCancellation(_ readiness: Readiness) {
        table.withLock { table in
            table.readiness = readiness
            if table.isStartCancelled { readiness.abandon() }
        }
    }
}

/// Handles `clusterInit`. It arrives before the loops exist, so the thread that starts the node
/// executes it.
///
/// ```
///   request -> isInitWanted -> query seeds again -> none responds: takeInit -> completeInit
///                                                -> one responds: refuseInit
/// ```
extension AdminGateway {
    /// Makes a node that is waiting for its seeds bootstrap a new cluster. Otherwise like `ask`.
    package func clusterInit(_ completion: @escaping Completion) -> UInt64? {
        let outcome = table.withLock { table -> Result<UInt64, AdminFailure> in
            guard table.mayInit else { return .failure(.clusterExists) }
            guard !table.isInitWanted else { return .failure(.busy) }
            let ticket = table.nextTicket
            table.nextTicket += 1
            table.open[ticket] = Open(byteCount: 0, completion: completion)
            table.initTicket = ticket
            return .success(ticket)
        }
        if let refusal = outcome.failure { completion(.refused(refusal)) }
        return try? outcome.get()
    }

    package var isInitWanted: Bool { table.withLock { $0.isInitWanted } }

    /// Commits the node to bootstrapping a cluster. Returns false if the request has been
    /// cancelled.
    package func takeInit() -> Bool {
        table.withLock { table in
            if table.isInitWanted { table.mayInit = false }
            return table.isInitWanted
        }
    }

    /// Rejects `clusterInit`, because the node has found a cluster in another way. Does nothing
    /// after `takeInit`.
    package func refuseInit() {
        let ticket = table.withLock { table in
            defer { table.mayInit = false }
            return table.mayInit ? table.initTicket : nil
        }
        if let ticket { finish(ticket, .refused(.clusterExists)) }
    }

    /// Completes `clusterInit` once the node is listening, so that a later `clusterInit` on another
    /// node finds this cluster.
    package func completeInit() {
        if let ticket = table.withLock({ $0.initTicket }) { finish(ticket, .done) }
    }

    /// Nil until the node has started.
    package var clock: NodeClock? {
        get { table.withLock { $0.clock } }
        set { table.withLock { $0.clock = newValue } }
    }
}

extension NodeRequest {
    /// About the size of the message that it publishes.
    fileprivate var messageBytes: Int {
        guard case .publish(let publish) = self else { return 0 }
        let message = publish.message
        return message.topic.count + message.properties.encoded.count + message.payload.count
    }
}
