import Base
import Cluster

/// One membership machine whose peers are scripted by the test. The test supplies the messages that
/// the peers send and inspects those that they receive.
struct ScriptedPeers {
    /// A message that the machine has sent.
    struct Sent {
        var head: GossipHead
        var to: NodeID
        /// For a ping, ack or nack: the member being probed.
        var about: NodeID?
        var update: [GossipUpdate]

        func memberUpdate(about node: NodeID) -> MemberUpdate? {
            for case .member(let memberUpdate) in update where memberUpdate.node == node {
                return memberUpdate
            }
            return nil
        }
    }

    static let own = NodeID(1_000)
    static let cluster = ClusterID(high: 7, low: 8)

    var machine: MembershipMachine
    var now = Instant(nanoseconds: 5_000_000_000)
    var events: [MembershipEvent] = []
    var exchanges: [MemberAddress] = []
    var wallTime = WallTime(milliseconds: 1_750_000_000_000)
    private var number: UInt32 = 0

    /// Creates a machine that knows `peers` members, with IDs starting at 1.
    init(peers count: Int, change: (inout MembershipOptions) -> Void = { _ in }) {
        var options = MembershipOptions(
            node: Self.own, epoch: LivenessEpoch(1), address: Self.address(of: Self.own))
        options.cluster = Self.cluster
        change(&options)
        machine = MembershipMachine(options: options, now: now, seed: 7)
        if count == 0 { return }
        hear((1...count).map { Self.alive(NodeID(UInt64($0))) })
        events = []
    }

    static func address(of node: NodeID) -> MemberAddress {
        MemberAddress(IPAddress(v4: 0x0A00_0000 + UInt32(node.rawValue)), port: 7946)
    }

    static func alive(_ node: NodeID, incarnation: UInt32 = 0) -> MemberUpdate {
        var memberUpdate = MemberUpdate(
            node: node, epoch: LivenessEpoch(1), address: address(of: node))
        memberUpdate.incarnation = incarnation
        return memberUpdate
    }

    static func memberUpdate(
        _ node: NodeID, _ state: MemberState, incarnation: UInt32 = 0,
        by accuser: NodeID = NodeID(0)
    ) -> MemberUpdate {
        var memberUpdate = alive(node, incarnation: incarnation)
        memberUpdate.state = state
        memberUpdate.accuser = accuser
        return memberUpdate
    }

    // MARK: Sending

    func head(
        _ kind: GossipKind, from node: NodeID, number: UInt32 = 0, cluster: ClusterID = Self.cluster
    ) -> GossipHead {
        GossipHead(
            format: 1, versions: .current, kind: kind, cluster: cluster, node: node,
            epoch: LivenessEpoch(1), number: number)
    }

    /// Sends a message to the machine. Returns the messages that it sends in response.
    @discardableResult
    mutating func sendMessage(
        _ head: GossipHead, about node: NodeID? = nil, at address: MemberAddress? = nil,
        _ update: [MemberUpdate] = []
    ) -> [Sent] {
        var writer = ByteWriter()
        head.encode(into: &writer)
        if let node { writer.append(bigEndian: node.rawValue) }
        if let address {
            writer.append(4 as UInt8)
            writer.append(bigEndian: address.ip.v4)
            writer.append(bigEndian: address.port)
        }
        for memberUpdate in update { GossipUpdateFormat.encode(memberUpdate, into: &writer) }
        return sendMessage(writer.array, from: Self.address(of: head.node))
    }

    @discardableResult
    mutating func sendMessage(_ bytes: [UInt8], from address: MemberAddress) -> [Sent] {
        let (now, wallTime) = (now, wallTime)
        bytes.withRawSpan { machine.receive($0, from: address, now, wallTime) }
        return take()
    }

    /// Sends member updates to the machine, from node 1 by default.
    @discardableResult
    mutating func hear(_ update: [MemberUpdate], from node: NodeID = NodeID(1)) -> [Sent] {
        var sent: [Sent] = []
        for start in stride(from: 0, to: update.count, by: 20) {
            sent += sendMessage(
                head(.update, from: node), Array(update[start..<min(start + 20, update.count)]))
        }
        return sent
    }

    /// Responds to a ping as its target, or to a ping request as the indirect prober.
    mutating func respond(_ ping: Sent, from node: NodeID? = nil, _ kind: GossipKind = .ack) {
        sendMessage(
            head(kind, from: node ?? ping.to, number: ping.head.number),
            about: ping.about ?? ping.to)
    }

    // MARK: Time

    mutating func tick() -> [Sent] {
        now = now + machine.options.tick
        machine.tick(now)
        return take()
    }

    /// Ticks for the duration `span`. `react` may respond to each message that the machine sends.
    mutating func run(
        _ span: Duration, react: (inout ScriptedPeers, Sent) -> Void = { _, _ in }
    ) -> [Sent] {
        var all: [Sent] = []
        let end = now + span
        while now < end {
            let sent = tick()
            for message in sent { react(&self, message) }
            all += sent
        }
        return all
    }

    /// Runs with healthy peers that acknowledge every ping, except for the nodes in `silent`.
    mutating func runWithAcks(_ span: Duration, except silent: Set<NodeID> = []) -> [Sent] {
        run(span) { peers, message in
            if message.head.kind == .ping, !silent.contains(message.to) { peers.respond(message) }
            if message.head.kind == .pingRequest { peers.respond(message, from: message.to, .nack) }
        }
    }

    // MARK: Inspection

    private mutating func take() -> [Sent] {
        var sent: [Sent] = []
        for action in machine.takeActions() {
            switch action {
            case .send(let bytes, let address):
                if let message = Self.read(bytes, address) { sent.append(message) }
            case .exchange(let address): exchanges.append(address)
            case .tell(let event): events.append(event)
            }
        }
        return sent
    }

    private static func read(_ bytes: [UInt8], _ address: MemberAddress) -> Sent? {
        bytes.withRawSpan { span in
            var reader = ByteReader(span)
            guard let head = try? GossipHead(span, reader: &reader) else { return nil }
            var sent = Sent(
                head: head, to: NodeID(UInt64(address.ip.v4 - 0x0A00_0000)), about: nil, update: [])
            guard head.kind != .refusal else { return sent }
            if head.kind != .update {
                sent.about = (try? reader.readUInt64(span)).map { NodeID($0) }
            }
            if head.kind == .pingRequest { _ = try? reader.take(7) }
            while !reader.isAtEnd,
                let update = try? GossipUpdateFormat.decode(span, reader: &reader)
            {
                sent.update.append(update)
            }
            return sent
        }
    }

    func state(of node: NodeID) -> MemberState? { machine.member(node)?.state }

    /// The states that the machine has reported for a member, in order.
    func told(_ node: NodeID) -> [MemberState] {
        events.compactMap { event in
            if case .member(let member, _) = event, member.node == node { return member.state }
            return nil
        }
    }

    var warnings: [MembershipWarning] {
        events.compactMap { event in
            if case .warning(let warning) = event { return warning }
            return nil
        }
    }
}
