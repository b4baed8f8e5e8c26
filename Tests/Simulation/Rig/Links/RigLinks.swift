import Base
import Cluster
import KV

/// The links of one loop of a rig: the product's `LinkMachine`, over `RigSocket`s.
///
/// It lives as long as the loop's process. Nodes are found by their IDs, so addresses only decide
/// when a link is opened again.
final class RigLinks {
    private static let cluster = ClusterID(high: 1, low: 1)

    /// The loop's index in the rig.
    let loop: Int
    private unowned let rig: Rig
    private let identity: LinkIdentity
    private var options = LinkOptions()
    private let seed: UInt64
    private(set) lazy var machine = LinkMachine(
        identity, port: self, options: options, seed: seed, now: rig.now)
    private var registryLinks = NodeRegistryLinks()
    private var addresses: [NodeID: ListenAddress] = [:]
    private var sockets: [RigSocket] = []
    /// The sockets for which something has happened or is on its way.
    private var listed: [RigSocket] = []
    private var lastKey: UInt64 = 0
    /// What the links of the node's other loops have sent.
    private var mail: [[UInt8]] = []
    /// Whether a node that the worker heeds has refused this process as removed.
    var isRemoved = false

    init(
        _ rig: Rig, loop: Int, _ address: WorkerAddress, _ epoch: LivenessEpoch,
        versions: VersionRange, seed: UInt64
    ) {
        self.rig = rig
        self.loop = loop
        self.seed = seed
        identity = LinkIdentity(address: address, incarnation: epoch, cluster: Self.cluster)
        options.versions = versions
    }

    func follow(_ host: RangeHost) {
        registryLinks.follow(host, self, besides: identity.address.node)
    }

    func follow(_ registry: NodeRegistry) {
        registryLinks.follow(registry, self, besides: identity.address.node)
    }

    /// Whether the node's kernel has accepted a connection, to which its process has not responded.
    func awaitsHandshake(of node: NodeID) -> Bool {
        machine.pendingConnection(to: node).flatMap(socket)?.state == .open
    }

    /// Without power, the machine tells nobody that the connections have ended.
    func die(losesPower: Bool) {
        if !losesPower { sockets.forEach(closePeer) }
        sockets = []
        listed = []
    }

    // MARK: A turn

    var isReady: Bool { machine.nextDeadline <= rig.now || hasInput }

    var hasInput: Bool { !mail.isEmpty || listed.contains(where: isReady) }

    private func isReady(_ socket: RigSocket) -> Bool {
        switch socket.state {
        case .dialing(let node, let deadline): deadline <= rig.now || rig.canDial(node, from: loop)
        case .accepted, .closed: true
        case .open: socket.due <= rig.now && !rig.isSevered(socket.peerLoop, loop)
        }
    }

    func list(_ socket: RigSocket) {
        if !exchange(&socket.isListed, with: true) { listed.append(socket) }
        rig.isMoving = true
    }

    func poll() {
        machine.now = rig.now
        if !mail.isEmpty {
            for bytes in exchange(&mail, with: []) { bytes.withUnsafeBytes(machine.takeMail) }
        }
        guard !listed.isEmpty else { return }
        for socket in listed where isReady(socket) && !rig.delaysBlock() { serve(socket) }
        listed.removeAll { socket in
            if socket.state == .open, socket.due == .distantFuture { socket.isListed = false }
            return !socket.isListed
        }
    }

    private func serve(_ socket: RigSocket) {
        switch socket.state {
        case .dialing(let node, _): connect(socket, to: node)
        case .accepted:
            socket.state = .open
            machine.accepted(socket.key)
        case .open:
            let isPartial = socket.read(at: rig.now) { machine.received(socket.slot, $0) }
            if isPartial, let node = machine.sender(on: socket.slot) {
                rig.hearBytes(from: node, at: loop)
            }
            if socket.hasEnded { remove(socket, .broken("connection closed")) }
        case .closed: remove(socket, .replaced)
        }
    }

    private func connect(_ socket: RigSocket, to node: NodeID) {
        guard rig.canDial(node, from: loop), let other = rig.acceptor(on: node, for: loop) else {
            return remove(socket, .broken("cannot connect"))
        }
        socket.state = .open
        socket.join(other.addSocket(.accepted))
        machine.connected(socket.slot)
    }

    private func addSocket(_ state: RigSocket.State) -> RigSocket {
        lastKey += 1
        let socket = RigSocket(LinkKey(lastKey), of: self, state)
        sockets.append(socket)
        list(socket)
        return socket
    }

    private func remove(_ socket: RigSocket, _ failure: LinkFailure) {
        sockets.removeAll { $0 === socket }
        socket.isListed = false
        machine.closed(socket.slot, failure)
    }

    private func closePeer(of socket: RigSocket) {
        guard let peer = socket.peer else { return }
        peer.isPeerClosed = true
        peer.owner?.list(peer)
    }

    private func socket(_ key: LinkKey) -> RigSocket? { sockets.first { $0.key == key } }
}

extension RigLinks: LinkPeers {
    func setPeer(_ node: NodeID, at address: ListenAddress) {
        guard node != identity.address.node else { return }
        if addresses.updateValue(address, forKey: node) != address { machine.setPeer(node) }
    }

    func ban(_ node: NodeID, through epoch: LivenessEpoch) {
        if machine.ban(node, through: epoch) { addresses[node] = nil }
    }

    func meet(_ node: NodeID, _ incarnation: LivenessEpoch) { machine.meet(node, incarnation) }
    func require(_ active: ClusterVersion) { machine.require(active) }
    func offer(_ admissions: [UInt64: FrontAdmission]) { machine.offer(admissions) }
}

extension RigLinks: LinkPort {
    func dial(_ node: NodeID) -> LinkKey? {
        addSocket(.dialing(node, deadline: rig.now + options.connectTime)).key
    }

    func close(_ connection: LinkKey, afterFlush: Bool) {
        guard let socket = socket(connection) else { return }
        socket.state = .closed
        list(socket)
        closePeer(of: socket)
    }

    func slot(of connection: LinkKey) -> Int32 { socket(connection)?.slot ?? -1 }
    func setSlot(_ connection: LinkKey, _ slot: Int32) { socket(connection)?.slot = slot }
    func setInputLimit(_ connection: LinkKey, _ count: Int) {}

    // The machine pauses a connection only for a `mailBacklog`.
    func pauseReading(_ connection: LinkKey) {}
    func resumeReading(_ connection: LinkKey) {}
    func mailBacklog(to worker: WorkerIndex) -> Int { 0 }

    /// Only a cluster loop can have a thin link, and it queues nothing for `outputDrained`.
    func takesOutput(_ connection: LinkKey) -> Bool {
        guard let link = rig.thinLink, let own = socket(connection), let peer = own.peer,
            rig.isThin(to: own.peerLoop)
        else { return true }
        return link.hasRoom(to: peer, now: rig.now)
    }

    func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer) {
        guard let socket = socket(connection), let peer = socket.peer, !bytes.isEmpty else {
            return
        }
        rig.transmit(bytes, from: loop, to: socket.peerLoop, on: peer)
    }

    func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>) {
        append(connection, UnsafeRawBufferPointer(rebasing: block.bytes[part]))
    }

    func hasLoop(_ worker: WorkerIndex) -> Bool {
        worker == .consensus || Int(worker.rawValue) < rig.options.workers
    }

    func mail(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex) {
        rig.links(of: to, beside: loop).mail.append(Array(head) + body)
        rig.isMoving = true
    }

    func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        rig.receiveLinked(block, from: address, in: machine.incarnation(of: address.node), at: loop)
    }

    func report(_ event: LinkEvent) { rig.handle(event, at: loop) }
}
