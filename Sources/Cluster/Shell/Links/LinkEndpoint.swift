import Base
import EventLoops

/// The owner of a loop's links, which is the loop's handler.
package protocol LinkOwner: AnyObject {
    /// Delivers a block from a loop of another node. The bytes are valid only during the call.
    func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress)
    /// Reports a link event. Both callbacks may call any method of the `LinkEndpoint`.
    func linkEvent(_ event: LinkEvent)
    /// See `LinkPort.admitsJoiners`. It must not call the `LinkEndpoint`.
    func admitsJoiners() -> Bool
}

extension LinkOwner {
    package func admitsJoiners() -> Bool { true }
}

/// The framing of mail between loops, which lets the links' own mail be interleaved with the
/// handler's.
///
/// ```
///  frame:  length u32 (of what follows) | kind u8 | body
/// ```
package struct LinkMailFraming: Sendable {
    /// The frame kind that is reserved for the links' own mail.
    package var kind: UInt8

    package init(kind: UInt8) { self.kind = kind }
}

/// One loop's endpoint for the links to the loops of other nodes.
///
/// The loop's handler owns one endpoint and forwards the link-related events to it:
///
/// ```swift
/// // made on the loop's thread; one more listener of the loop group is the links'
/// links = LinkEndpoint(loop: loop, owner: self, node: node, incarnation: epoch, cluster: cluster,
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
/// func outputDrained(_ id: ConnectionID) {
///     if links.owns(id) { return links.outputDrained(id) }
/// func fired(_ token: UInt64) {
///     if token == LinkEndpoint.timerToken { return links.fired() }
/// func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
///     links.takeMail(bytes) { rest in … }           // not for mail from `outside`
/// func turnEnding() {
///     …; switch links.send(block, to: place, .lasting) { … }; …
///     links.endTurn()                               // last
/// ```
/// Each loop has its own peer addresses. A worker that accepts a connection from another node's
/// cluster loop moves it to its own cluster loop, so that traffic does not wait for any worker.
///
/// `owns` checks a connection's slot: links use slots of -2 and below, and the handler uses 0 and
/// above. The handler defines the content of blocks and decides what to do when a link is full. See
/// `LinkMachine` for the guarantees and bounds.
package final class LinkEndpoint {
    /// The token of the endpoint's single timer on its loop.
    package static let timerToken: UInt64 = 0x4C49_4E4B_5300_0000

    private let shell: LinkShell
    private let machine: LinkMachine<LinkShell>

    /// Must be called on the loop's thread. `incarnation` is the node epoch, which must be higher
    /// than at every earlier start.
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

    // MARK: Interface for the owner

    /// Sets or updates a node's links address. The link is opened immediately, and reopened
    /// whenever it breaks.
    package func setPeer(_ node: NodeID, at address: ListenerAddress) {
        guard shell.addresses.updateValue(address, forKey: node) != address else { return }
        beginCall()
        machine.setPeer(node)
        shell.loop.requestTurn()
    }

    /// Records the epoch of a node that the cluster has admitted. Blocks sent from now on are held
    /// for that epoch. Blocks that an earlier epoch has not acknowledged are dropped, which is
    /// reported as in `removePeer`.
    package func meet(_ node: NodeID, _ incarnation: LivenessEpoch) {
        beginCall()
        machine.meet(node, incarnation)
    }

    /// Refuses peers from now on that cannot work with the cluster's active version.
    package func require(_ active: ClusterVersion) { machine.require(active) }

    /// Closes the links to a node, ignores further input from it, and drops its unacknowledged
    /// blocks. `LinkEvent.ended` is reported before this returns or, if this is called from an
    /// event callback, after that callback.
    package func removePeer(_ node: NodeID) {
        shell.addresses[node] = nil
        beginCall()
        machine.removePeer(node)
    }

    /// Like `removePeer`, but permanent: every later handshake of the node's epochs up to `epoch`
    /// is rejected as `removed`. The links to a later epoch stay open.
    package func ban(_ node: NodeID, through epoch: LivenessEpoch) {
        beginCall()
        if machine.ban(node, through: epoch) { shell.addresses[node] = nil }
    }

    /// Sets the identities for the front nodes that ask with these tickets.
    package func offer(_ admissions: [UInt64: FrontAdmission]) { machine.offer(admissions) }

    /// Sends a block of frames (`LinkMailFraming`) to a loop of another node. The bytes are copied,
    /// and are flushed with one write per link at the end of the turn. A long block may be split at
    /// frame boundaries and arrive in several calls of `linkReceived`.
    package func send(
        _ block: UnsafeRawBufferPointer, to address: WorkerAddress, _ delivery: LinkDelivery
    ) -> LinkResult {
        machine.now = shell.loop.now
        return machine.send(block, to: address, delivery)
    }

    /// Returns the number of unacknowledged bytes for a node. Senders that can wait should apply
    /// backpressure before this reaches `LinkOptions.unconfirmedMax`.
    package func backlog(to node: NodeID) -> Int { machine.backlog(to: node) }

    /// The number of unacknowledged bytes for all nodes. Zero once everything sent has been
    /// acknowledged.
    package var backlog: Int { machine.unconfirmed }

    /// Returns the epoch of the node's process whose blocks this loop receives.
    package func incarnation(of node: NodeID) -> LivenessEpoch? { machine.incarnation(of: node) }

    /// Returns whether this loop's link to a node is open.
    package func isReachable(_ node: NodeID) -> Bool { machine.isReachable(node) }

    /// Returns whether a node's machine has accepted this loop's connection, but the node has not
    /// responded yet. If that lasts, its process is stalled and the network is not at fault.
    package func awaitsHandshake(of node: NodeID) -> Bool {
        guard let key = machine.pendingConnection(to: node) else { return false }
        return shell.loop.isEstablished(ConnectionID(rawValue: key.rawValue))
    }

    package func sender(on connection: ConnectionID) -> NodeID? {
        slot(of: connection).flatMap(machine.sender)
    }

    /// The cluster versions of which a peer must work with one.
    package var versions: VersionRange { machine.options.versions }

    package var counters: LinkCounters { machine.counters }

    // MARK: Events forwarded by the loop's handler

    /// Whether a connection belongs to the links.
    package func owns(_ connection: ConnectionID) -> Bool {
        shell.loop.slot(of: connection) <= LinkShell.firstSlot
    }

    /// Handles a connection accepted by the links listener.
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

    /// Handles the timer `timerToken`. The machine's timers run in `endTurn`.
    package func fired() {
        shell.timer = .none
        guard shell.takeRetiredKey() else { return }
        beginCall()
        machine.closeAllConnections()
    }

    /// Handles mail from another loop of this node. Consumes the links' own frames, and passes the
    /// others to `rest` in order, in as few calls as possible.
    package func takeMail(
        _ bytes: UnsafeRawBufferPointer, _ rest: (UnsafeRawBufferPointer) -> Void
    ) {
        beginCall()
        var offset = 0
        var start = 0
        while bytes.count - offset >= 5 {
            let count = bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
            let end = offset + 4 + Int(UInt32(bigEndian: count))
            // Leave a truncated frame for `rest` to detect.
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

    /// Flushes sent blocks to the sockets. Must be the last call in the handler's `turnEnding`.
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
