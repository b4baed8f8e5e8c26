import Base
import EventLoops

/// Implements `LinkPort` on an event loop. Contains no policy. Owned by a `LinkEndpoint`.
final class LinkShell: LinkPort {
    /// The loop slot that corresponds to the machine's slot 0. Further slots count downwards.
    static let firstSlot: Int32 = -2

    /// The loop's handler owns the `LinkEndpoint`, so both the loop and the owner outlive this
    /// object.
    unowned(unsafe) let loop: EventLoop
    private unowned(unsafe) let owner: any LinkOwner
    let framing: LinkMailFraming
    private let options: LinkOptions
    private let tls: LinkTLS?
    /// The `LinkTLS.generation` of the open connections.
    private var generation: Int?
    /// The peers' listen addresses, one per peer of the machine.
    var addresses: [NodeID: ListenerAddress] = [:]
    /// The single timer. `armedFor` is its deadline.
    var timer = TimerID.none
    private var armedFor = Instant.distantFuture

    init(
        loop: EventLoop, owner: any LinkOwner, framing: LinkMailFraming, options: LinkOptions,
        tls: LinkTLS?
    ) {
        self.loop = loop
        self.owner = owner
        self.framing = framing
        self.options = options
        self.tls = tls
        generation = tls?.generation
    }

    /// Returns true once after a key that the open connections may have used was removed.
    func takeRetiredKey() -> Bool {
        let current = tls?.generation
        return exchange(&generation, with: current) != current
    }

    /// Returns the index by which other nodes address a loop of this node.
    static func name(of worker: WorkerIndex, _ options: LoopOptions) -> WorkerIndex {
        options.hasClusterLoop && worker == options.clusterLoop ? .consensus : worker
    }

    func arm(_ deadline: Instant) {
        if timer != .none {
            if deadline >= armedFor { return }
            loop.cancel(timer)
            timer = .none
        }
        guard deadline < .distantFuture else { return }
        armedFor = deadline
        timer = loop.schedule(at: deadline, token: LinkEndpoint.timerToken)
    }

    static func failure(_ reason: CloseReason) -> LinkFailure {
        switch reason {
        case .peerClosed: .broken("closed by the other node")
        case .reset(let errno): .broken("connection error \(errno)")
        case .closedByUs: .replaced
        case .inputLimit: .damaged
        case .handshakeFailed(let text), .certificateRefused(let text, _, _): .broken(text)
        case .timeout: .silent
        }
    }

    // MARK: LinkPort

    func dial(_ node: NodeID) -> LinkKey? {
        guard let address = addresses[node] else { return nil }
        var connect = ConnectOptions()
        connect.timeout = options.connectTime
        connect.tls = tls?.opening.current
        connect.serverName = tls?.serverName
        switch loop.connect(to: address, connect) {
        case .started(let connection): return LinkKey(connection.rawValue)
        case .failed: return nil
        }
    }

    private func id(_ connection: LinkKey) -> ConnectionID {
        ConnectionID(rawValue: connection.rawValue)
    }

    func close(_ connection: LinkKey, afterFlush: Bool) {
        loop.close(id(connection), afterFlush: afterFlush)
    }

    func slot(of connection: LinkKey) -> Int32 {
        let slot = loop.slot(of: id(connection))
        return slot <= Self.firstSlot ? Self.firstSlot - slot : -1
    }

    func setSlot(_ connection: LinkKey, _ slot: Int32) {
        loop.setSlot(id(connection), Self.firstSlot - slot)
    }

    func setInputLimit(_ connection: LinkKey, _ count: Int) {
        loop.setInputLimit(id(connection), count)
    }

    func pauseReading(_ connection: LinkKey) { loop.pauseReading(id(connection)) }
    func resumeReading(_ connection: LinkKey) { loop.resumeReading(id(connection)) }

    func takesOutput(_ connection: LinkKey) -> Bool {
        loop.outputCount(id(connection)) <= loop.options.outputHigh
    }

    func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer) {
        loop.append(id(connection), bytes)
    }

    func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>) {
        loop.appendShared(id(connection), block, part)
    }

    func moveToClusterLoop(_ connection: LinkKey) -> Bool {
        guard hasLoop(.consensus), loop.worker != loop.options.clusterLoop else { return false }
        loop.moveToClusterLoop(id(connection))
        return true
    }

    func hasLoop(_ worker: WorkerIndex) -> Bool {
        worker == .consensus
            ? loop.options.hasClusterLoop : Int(worker.rawValue) < loop.options.workers
    }

    private func index(_ worker: WorkerIndex) -> WorkerIndex {
        worker == .consensus ? loop.options.clusterLoop : worker
    }

    func mail(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex) {
        let target = index(to)
        let count = 5 + head.count + body.count
        let position = loop.reserveMail(count, to: target)
        position.storeBytes(of: UInt32(count - 4).bigEndian, as: UInt32.self)
        position.storeBytes(of: framing.kind, toByteOffset: 4, as: UInt8.self)
        let bytes = UnsafeMutableRawBufferPointer(start: position + 5, count: count - 5)
        bytes.copyMemory(from: head)
        UnsafeMutableRawBufferPointer(rebasing: bytes[head.count...]).copyMemory(from: body)
        loop.commitMail(count, to: target)
    }

    func mailBacklog(to worker: WorkerIndex) -> Int { loop.mailBacklog(to: index(worker)) }

    func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        owner.linkReceived(block, from: address)
    }

    func report(_ event: LinkEvent) { owner.linkEvent(event) }
    func admitsJoiners() -> Bool { owner.admitsJoiners() }
}
