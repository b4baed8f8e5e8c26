import Base
import EventLoops

/// Who owns a loop's links: the loop's handler.
package protocol LinkOwner: AnyObject {
    /// A block for this loop from a loop of another node. Valid during the call.
    func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress)
    /// Something happened to a link. From both calls every function of the desk may be called.
    func linkEvent(_ event: LinkEvent)
}

/// How mail between loops is framed, so that the desk's own can lie among the handler's.
///
/// ```
///  frame:  length u32 (of what follows) | kind u8 | body
/// ```
package struct LinkMailFraming: Sendable {
    /// The kind that is the desk's alone.
    package var kind: UInt8

    package init(kind: UInt8) { self.kind = kind }
}

/// The links of one loop to the loops of other nodes.
///
/// The loop's handler owns one desk and hands it what is the desk's:
///
/// ```swift
/// // made on the loop's thread; one more listener of the loop group is the links'
/// links = LinkDesk(loop: loop, owner: self, node: node, incarnation: epoch, cluster: cluster,
///                  framing: LinkMailFraming(kind: 60))
/// links.setPeer(other, at: .ip(address))            // again for a new address; removePeer(other)
///
/// func accepted(_ id: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress) {
///     if listener == linksListener { return links.accepted(id) }
/// func connected(_ id: ConnectionID) { links.connected(id) }
/// func connectFailed(_ id: ConnectionID, _ failure: ConnectFailure) {
///     links.connectFailed(id, failure)
/// func received(_ id: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
///     if links.owns(id) { return links.received(id, bytes) }
/// func closed(_ id: ConnectionID, reason: CloseReason) {
///     if links.owns(id) { return links.closed(id, reason) }
/// func outputDrained(_ id: ConnectionID) { if links.owns(id) { return links.outputDrained(id) }
/// func fired(_ token: UInt64) { if token == LinkDesk.timerToken { return links.fired() }
/// func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
///     links.takeMail(bytes) { rest in … }           // not for mail from `outside`
/// func turnEnding() {
///     …; switch links.send(block, to: place, .lasting) { … }; …
///     links.endTurn()                               // last
/// ```
/// Addresses are a loop's own: where the cluster loops listen too, each sets the other's listener,
/// and what they say to each other waits for no worker.
///
/// `owns` looks at the slot of a connection: those of links are -2 and below, so the handler's own
/// are 0 and above. What a block is, and what is done when a link is full, is the handler's to
/// decide; promises and bounds are those of `LinkMachine`.
package final class LinkEndpoint {
    /// The token of the one timer that a desk has in its loop.
    package static let timerToken: UInt64 = 0x4C49_4E4B_5300_0000

    private let shell: LinkShell
    private let machine: LinkMachine<LinkShell>

    /// On the loop's thread. `incarnation` is higher than in every earlier life of the node.
    package init(
        loop: EventLoop, owner: any LinkOwner, node: NodeID, incarnation: LivenessEpoch,
        cluster: ClusterID, framing: LinkMailFraming, options: LinkOptions = LinkOptions(),
        tls: LinkTLS? = nil
    ) {
        let worker = LinkShell.name(of: loop.worker, loop.options)
        shell = LinkShell(
            loop: loop, owner: owner, framing: framing, options: options, tls: tls)
        machine = LinkMachine(
            LinkIdentity(
                address: WorkerAddress(node: node, worker: worker), incarnation: incarnation,
                cluster: cluster),
            port: shell, options: options, seed: SecureRandom.uint64(), now: loop.now,
            firstStream: max(loop.wallTime.milliseconds, 1) << 20)
    }

    // MARK: For the owner

    /// Tells where a node listens for links, first or anew; the link is opened at once and again
    /// whenever it breaks.
    package func setPeer(_ node: NodeID, at address: ListenerAddress) {
        guard shell.addresses.updateValue(address, forKey: node) != address else { return }
        beginCall()
        machine.setPeer(node)
        shell.loop.requestTurn()
    }

    /// Tells which life of a node the cluster knows: what is sent from now on waits for that one.
    /// What an earlier one has not confirmed is dropped, and told as by `removePeer`.
    package func meet(_ node: NodeID, _ incarnation: LivenessEpoch) {
        beginCall()
        machine.meet(node, incarnation)
    }

    /// Closes the links with a node and hears it no more; what it has not confirmed is dropped.
    /// `LinkEvent.ended` comes before this returns, or after the event that it is called from.
    package func removePeer(_ node: NodeID) {
        shell.addresses[node] = nil
        beginCall()
        machine.removePeer(node)
    }

    /// The same for good: the node is told that it was removed, whenever it comes.
    package func ban(_ node: NodeID) {
        shell.addresses[node] = nil
        beginCall()
        machine.ban(node)
    }

    /// Sends a block of frames (`LinkMailFraming`) to a loop of another node. The bytes are copied;
    /// one write for each link takes them at the end of the turn. A long block may arrive in
    /// several calls of `linkReceived`, cut between frames.
    package func send(
        _ block: UnsafeRawBufferPointer, to address: WorkerAddress, _ delivery: LinkDelivery
    ) -> LinkResult {
        machine.now = shell.loop.now
        return machine.send(block, to: address, delivery)
    }

    /// Bytes for a node that it has not confirmed: who could wait with more should, before
    /// `LinkOptions.unconfirmedMax` is reached.
    package func backlog(to node: NodeID) -> Int { machine.backlog(to: node) }

    /// The same for all nodes; zero when everything that was sent has arrived.
    package var backlog: Int { machine.unconfirmed }

    /// Whether the link of this loop to a node is open.
    package func isReachable(_ node: NodeID) -> Bool { machine.isReachable(node) }

    package var counters: LinkCounters { machine.counters }

    // MARK: From the loop

    /// Whether a connection belongs to the links.
    package func owns(_ connection: ConnectionID) -> Bool {
        shell.loop.slot(of: connection) <= LinkShell.firstSlot
    }

    /// A connection came to the links' listener.
    package func accepted(_ connection: ConnectionID) {
        beginCall()
        machine.accepted(LinkKey(connection.rawValue))
    }

    package func connected(_ connection: ConnectionID) {
        guard let slot = slot(of: connection) else { return }
        machine.connected(slot)
    }

    package func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        guard let slot = slot(of: connection) else { return }
        if case .handshake(let reason) = failure { return machine.closed(slot, .handshake(reason)) }
        machine.closed(slot, .broken(failure.description))
    }

    package func received(
        _ connection: ConnectionID, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        guard let slot = slot(of: connection) else { return bytes.count }
        return machine.received(slot, UnsafeRawBufferPointer(bytes))
    }

    package func closed(_ connection: ConnectionID, _ reason: CloseReason) {
        guard let slot = slot(of: connection) else { return }
        machine.closed(slot, LinkShell.failure(reason))
    }

    package func outputDrained(_ connection: ConnectionID) {
        guard let slot = slot(of: connection) else { return }
        machine.outputDrained(slot)
    }

    /// The timer `timerToken` is due: the turn's end sees to it.
    package func fired() { shell.timer = .none }

    /// Mail from another loop of this node: takes what is the desk's, and gives the rest on, in
    /// order and in as few pieces as there are.
    package func takeMail(
        _ bytes: UnsafeRawBufferPointer, _ rest: (UnsafeRawBufferPointer) -> Void
    ) {
        beginCall()
        var offset = 0
        var start = 0
        while bytes.count - offset >= 5 {
            let count = bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
            let end = offset + 4 + Int(UInt32(bigEndian: count))
            // Damage is for the reader of the rest to find.
            guard end <= bytes.count else { break }
            if bytes[offset + 4] == shell.framing.kind {
                if start < offset { rest(UnsafeRawBufferPointer(rebasing: bytes[start..<offset])) }
                machine.takeMail(UnsafeRawBufferPointer(rebasing: bytes[offset + 5..<end]))
                start = end
            }
            offset = end
        }
        if start < bytes.count { rest(UnsafeRawBufferPointer(rebasing: bytes[start...])) }
    }

    /// The last thing in the handler's `turnEnding`: what was sent goes to the sockets.
    package func endTurn() {
        beginCall()
        machine.endTurn()
        shell.arm(machine.nextDeadline)
    }

    private func beginCall() { machine.now = shell.loop.now }

    private func slot(of connection: ConnectionID) -> Int32? {
        beginCall()
        let slot = shell.slot(of: LinkKey(connection.rawValue))
        return slot >= 0 ? slot : nil
    }
}
