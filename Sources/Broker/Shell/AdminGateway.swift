import Base
import EventLoops

/// The one way to ask a node something from outside its loops: requests become letters to a
/// worker, answers come back to whoever asked.
///
/// ```
///  any thread --ask--> letter in the worker's mail --> worker --> ranges --> ... --> complete
///       ^                                                                               |
///       +--------------------------- completion, on the loop's thread ------------------+
/// ```
/// Shared by all threads. Made before the node, so that somebody answers while it starts. Bounded
/// by `NodeRequestLimits.openMax` and `openBytesMax`: what is beyond is refused at once. Decides nothing
/// about the answers. What is for another node goes to a worker here, which passes it on.
package final class AdminGateway: Sendable {
    /// Takes an answer, on a loop's thread: it must return at once.
    package typealias Completion = @Sendable (AdminResponse) -> Void

    /// Whom a request is for.
    package enum Target: Equatable, Sendable {
        /// Whichever worker the number falls on: the same for the same number, so that what is
        /// asked in order is done in order.
        case any(UInt64)
        case address(WorkerAddress)
    }

    /// A request that waits for its answer.
    private struct Open {
        var byteCount: Int
        var completion: Completion
    }

    private struct Table {
        var open: [UInt64: Open] = [:]
        var byteCount = 0
        var nextTicket: UInt64 = 1
        var handles: [LoopHandle] = []
        var node = NodeID(0)
        /// Loops that have a worker.
        var workers = 0
        var isClosed = false
        var isListening = false
        var obstacle = ""
        /// The node has no cluster, as far as its start has found out.
        var mayInit = true
        /// Of a `clusterInit` that waits for the thread that starts the node.
        var initTicket: UInt64?

        var isInitWanted: Bool { initTicket.flatMap { open[$0] } != nil }
    }

    private let table = Guarded(Table())

    package init() {}

    package var node: NodeID { table.withLock { $0.node } }
    package var workers: Int { table.withLock { $0.workers } }

    /// The loops' handles, once they run.
    func connect(_ loops: [LoopHandle], node: NodeID, workers: Int) {
        refuseInit()
        table.withLock { table in
            table.handles = loops
            table.node = node
            table.workers = workers
        }
    }

    /// Every worker of the node; empty before the loops run.
    package var addresses: [WorkerAddress] {
        let (node, workers) = table.withLock { ($0.node, $0.workers) }
        return (0..<workers).map { WorkerAddress(node: node, worker: WorkerIndex(UInt16($0))) }
    }

    /// What the node waits for before its loops run; empty if it has not said.
    package var obstacle: String { table.withLock { $0.obstacle } }

    package func note(obstacle: String) { table.withLock { $0.obstacle = obstacle } }

    /// Whether the listeners for clients accept connections. The loops answer requests earlier.
    package var isListening: Bool { table.withLock { $0.isListening } }

    func recordListening() { table.withLock { $0.isListening = true } }

    /// Requests without an answer.
    package var openCount: Int { table.withLock { $0.open.count } }

    /// Asks. `completion` is called exactly once, here or on a loop's thread, unless the request is
    /// given up before. Returns its ticket.
    @discardableResult
    package func ask(
        _ request: NodeRequest, _ target: Target, _ completion: @escaping Completion
    ) -> UInt64? {
        if case .clusterInit = request { return askInit(completion) }
        let outcome = table.withLock { table in admit(request, target, completion, &table) }
        switch outcome {
        case .failure(let refusal):
            completion(.refused(refusal))
            return nil
        case .success(let letter):
            if !letter.handle.post(letter.bytes) { finish(letter.ticket, .refused(.busy)) }
            return letter.ticket
        }
    }

    /// A letter on its way to a loop.
    private struct Letter {
        var ticket: UInt64
        var bytes: [UInt8]
        var handle: LoopHandle
    }

    private func admit(
        _ request: NodeRequest, _ target: Target, _ completion: @escaping Completion,
        _ table: inout Table
    ) -> Result<Letter, AdminFailure> {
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
        let ticket = table.nextTicket
        let bytes = request.letter(ticket: ticket, to: address)
        guard bytes.count <= NodeRequestLimits.requestBytesMax else { return .failure(.tooLarge) }
        guard table.byteCount + bytes.count <= NodeRequestLimits.openBytesMax else {
            return .failure(.busy)
        }
        // Any worker passes on what is for another node; always the same, for the order.
        let worker =
            address.node == table.node
            ? address.worker : WorkerIndex(address.worker.rawValue % UInt16(table.workers))
        guard let handle = table.handles.first(where: { $0.worker == worker }) else {
            return .failure(.moved)
        }
        table.nextTicket += 1
        table.byteCount += bytes.count
        table.open[ticket] = Open(byteCount: bytes.count, completion: completion)
        return .success(Letter(ticket: ticket, bytes: bytes, handle: handle))
    }

    /// Nobody waits for the answer any more; `completion` is not called.
    package func giveUp(_ ticket: UInt64) { _ = take(ticket) }

    /// A worker has answered.
    func complete(_ ticket: UInt64, _ response: [UInt8]) {
        finish(ticket, AdminResponse.decode(response) ?? .refused(.malformed))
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

    /// The loops have ended: what is open is refused, and whatever comes.
    func close() {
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

/// `clusterInit` comes before there are loops: the thread that starts the node takes it.
///
/// ```
///  ask -> isInitWanted -> the seeds are asked once more -> none answers: takeInit -> completeInit
///                                                       -> one answers: refuseInit
/// ```
extension AdminGateway {
    private func askInit(_ completion: @escaping Completion) -> UInt64? {
        let outcome = table.withLock { table -> Result<UInt64, AdminFailure> in
            guard table.mayInit else { return .failure(.clusterExists) }
            guard !table.isInitWanted else { return .failure(.busy) }
            let ticket = table.nextTicket
            table.nextTicket += 1
            table.open[ticket] = Open(byteCount: 0, completion: completion)
            table.initTicket = ticket
            return .success(ticket)
        }
        if case .failure(let refusal) = outcome { completion(.refused(refusal)) }
        return try? outcome.get()
    }

    var isInitWanted: Bool { table.withLock { $0.isInitWanted } }

    /// The node begins a cluster; false if whoever asked for it has given up.
    func takeInit() -> Bool {
        table.withLock { table in
            if table.isInitWanted { table.mayInit = false }
            return table.isInitWanted
        }
    }

    /// The node has come to a cluster in another way. Does nothing after `takeInit`.
    func refuseInit() {
        let ticket = table.withLock { table in
            defer { table.mayInit = false }
            return table.mayInit ? table.initTicket : nil
        }
        if let ticket { finish(ticket, .refused(.clusterExists)) }
    }

    /// The node listens: a later `clusterInit` of another node finds this cluster.
    func completeInit() {
        if let ticket = table.withLock({ $0.initTicket }) { finish(ticket, .done) }
    }
}
