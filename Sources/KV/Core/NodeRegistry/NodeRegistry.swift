import Base

/// The nodes of the cluster: where each is reached, whether it stays, and which of its lives goes
/// on.
///
/// A life is one run of a node's process. Who belongs to the cluster and whether a life has ended
/// is decided by the log of the `system` range alone, never by a suspicion: so everybody acts on
/// the same. At most `RangeLimits.replicasMax` nodes, those that have gone included.
package struct NodeRegistry: Equatable, Sendable {
    /// Whether a node belongs to the cluster.
    package enum Standing: UInt8, Sendable, CaseIterable {
        case stays = 0
        /// Its votes are given to others. If its life ends before they have them, its next one goes
        /// on with that.
        case leaves = 1
        /// For good: whoever comes under its id is turned away.
        case gone = 2
        /// Others have its votes: it goes as soon as its life is over.
        case left = 3
    }

    /// What is known of one node.
    package struct Node: Equatable, Sendable {
        /// The newest life that has begun; 0 if none has.
        package var epoch = LivenessEpoch(0)
        /// It has ended, and none has begun since.
        package var isOver = true
        /// Where it listens for links; nil until it has said so.
        package var address: ListenAddress?
        package var standing = Standing.stays
        /// An operator has taken it out of service: it serves no clients, and leads only what no
        /// other node can. It keeps its votes. Outlasts restarts.
        package var isDrained = false
        /// Position of the last change in the log.
        package var changedAt: UInt64 = 0

        package init() {}

        /// It was told to leave, and has not gone yet.
        package var isLeaving: Bool { standing == .leaves || standing == .left }

        /// It takes clients, and will go on doing so.
        package var isInService: Bool { standing == .stays && !isOver && !isDrained }

        /// The last life that is over; 0 for none.
        package var ended: LivenessEpoch {
            isOver || epoch.rawValue == 0 ? epoch : LivenessEpoch(epoch.rawValue - 1)
        }
    }

    package private(set) var nodes: [NodeID: Node] = [:]
    /// Nodes that are to vote in each range; 0 until the cluster has been founded.
    package private(set) var votersMax = 0
    /// Nodes that are to have a replica of each range of routes or retained messages.
    package private(set) var copiesMax = NodeRegistry.usualCopies
    /// Also of clusters that were founded before the number could be chosen.
    package static let usualCopies = 7
    /// Position of the last change in the log: what is newer counts.
    package private(set) var version: UInt64 = 0

    package init() {}

    package subscript(node: NodeID) -> Node? { nodes[node] }

    package func isAlive(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        guard let known = nodes[node] else { return false }
        return known.epoch == epoch && !known.isOver
    }

    /// In the order of their ids.
    package var alive: [NodeID] { nodes.filter { !$0.value.isOver }.keys.sorted() }

    /// Those that are as `standing` says, in the order of their ids.
    package func all(_ standing: Standing) -> [NodeID] {
        nodes.filter { $0.value.standing == standing }.keys.sorted()
    }

    // MARK: Changes, each at a position of the log

    private mutating func change(
        _ node: NodeID, at position: UInt64, _ body: (inout Node) -> Void
    ) {
        body(&nodes[node, default: Node()])
        nodes[node]?.changedAt = position
        version = max(version, position)
    }

    /// False if that life had begun before, or the node has gone.
    mutating func begin(_ node: NodeID, _ epoch: LivenessEpoch, at position: UInt64) -> Bool {
        if let known = nodes[node], known.epoch >= epoch || known.standing == .gone {
            return false
        }
        guard makeRoom(for: node) else { return false }
        change(node, at: position) {
            $0.epoch = epoch
            $0.isOver = false
        }
        return true
    }

    /// False if nothing was left to end. Who has left is gone then.
    mutating func end(_ node: NodeID, through epoch: LivenessEpoch, at position: UInt64) -> Bool {
        if epoch == Self.allLives { return expel(node, at: position) }
        guard let known = nodes[node], known.epoch <= epoch, !known.isOver else { return false }
        change(node, at: position) {
            $0.isOver = true
            if $0.standing == .left { $0.standing = .gone }
        }
        return true
    }

    /// To end a node's lives through this one expels it.
    package static let allLives = LivenessEpoch(.max)

    /// A recovered roster may not know the node, or its last lives, though other ranges do.
    private mutating func expel(_ node: NodeID, at position: UInt64) -> Bool {
        guard nodes[node]?.standing != .gone, makeRoom(for: node) else { return false }
        change(node, at: position) {
            $0.epoch = LivenessEpoch($0.epoch.rawValue &+ RecoveryLimits.epochLeap)
            $0.isOver = true
            $0.standing = .gone
        }
        return true
    }

    mutating func apply(_ command: NodeRegistryCommand, at position: UInt64) -> NodeRegistryResponse
    {
        switch command {
        case .found(let addresses, let votersMax, let copiesMax):
            // Each founder says so; the first one counts.
            guard self.votersMax == 0 else { return .done }
            self.votersMax = max(votersMax, 1)
            self.copiesMax = copiesMax
            for (node, address) in addresses {
                change(node, at: position) { $0.address = address }
            }
        case .admit(let node, let address):
            if nodes[node]?.standing == .gone { return .gone }
            guard votersMax > 0, makeRoom(for: node) else { return .full }
            change(node, at: position) { $0.address = address }
        case .leave(let node): return leave(node, at: position)
        case .drain(let node, let isDrained): return drain(node, isDrained, at: position)
        case .left(let node):
            guard let known = nodes[node], known.isLeaving else { return .unknown }
            // Its next life says so again.
            guard !known.isOver else { return .dead }
            change(node, at: position) { $0.standing = .left }
        case .remove(let node):
            guard let known = nodes[node], known.standing != .gone else { return .unknown }
            guard known.isOver else { return .alive }
            change(node, at: position) { $0.standing = .gone }
        }
        return .done
    }

    private mutating func leave(_ node: NodeID, at position: UInt64) -> NodeRegistryResponse {
        guard let known = nodes[node], known.standing != .gone else { return .unknown }
        guard !known.isOver else { return .dead }
        guard !known.isLeaving else { return .done }
        guard hasTransferee(node) else { return .last }
        change(node, at: position) { $0.standing = .leaves }
        return .done
    }

    private mutating func drain(_ node: NodeID, _ isDrained: Bool, at position: UInt64)
        -> NodeRegistryResponse
    {
        guard let known = nodes[node], known.standing != .gone else { return .unknown }
        guard known.isDrained != isDrained else { return .done }
        guard hasTransferee(node) || !isDrained else { return .last }
        change(node, at: position) { $0.isDrained = isDrained }
        return .done
    }

    private func hasTransferee(_ node: NodeID) -> Bool {
        nodes.contains { $0.key != node && $0.value.isInService }
    }

    /// The node that went first makes room for one that comes.
    private mutating func makeRoom(for node: NodeID) -> Bool {
        guard nodes[node] == nil, nodes.count >= RangeLimits.replicasMax else { return true }
        let oldest = all(.gone).min {
            (nodes[$0]?.changedAt ?? 0, $0) < (nodes[$1]?.changedAt ?? 0, $1)
        }
        guard let oldest else { return false }
        nodes[oldest] = nil
        return true
    }

    package mutating func restore(_ node: NodeID, _ known: Node) {
        nodes[node] = known
        version = max(version, known.changedAt)
    }

    mutating func restore(votersMax: Int, copiesMax: Int) {
        self.votersMax = votersMax
        self.copiesMax = copiesMax
    }
}

/// From the replica of `system` to every loop of its node, and from node to node where one does not
/// have that range yet (`nodeRegistry`).
///
/// ```
///  version u8 = 1 | position u64 | voters u8 | count u16, then for each: node u64 | node's record
///  copies u8
///  node's record:  epoch u64 | flags u8 | standing u8 | position u64 | address: length u16, text
///  flags:          1 is over, 2 is drained
/// ```
extension NodeRegistry {
    package static let formatVersion: UInt8 = 1

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(bigEndian: version)
        writer.append(UInt8(truncatingIfNeeded: votersMax))
        writer.append(bigEndian: UInt16(truncatingIfNeeded: nodes.count))
        for (node, known) in nodes.sorted(by: { $0.key < $1.key }) {
            writer.append(bigEndian: node.rawValue)
            known.encode(into: &writer)
        }
        writer.append(UInt8(clamping: copiesMax))
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        version = try reader.readUInt64(bytes)
        votersMax = Int(try reader.readUInt8(bytes))
        for _ in 0..<(try reader.readUInt16(bytes)) {
            let node = NodeID(try reader.readUInt64(bytes))
            nodes[node] = try Node(bytes, reader: &reader)
        }
        copiesMax = reader.readCopies(bytes)
    }
}

extension NodeRegistry.Node {
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: epoch.rawValue)
        writer.append((isOver ? 1 : 0) | (isDrained ? 2 : 0))
        writer.append(standing.rawValue)
        writer.append(bigEndian: changedAt)
        writer.append(address: address)
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        let flags = try reader.readUInt8(bytes)
        isOver = flags & 1 != 0
        isDrained = flags & 2 != 0
        guard let standing = NodeRegistry.Standing(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.standing = standing
        changedAt = try reader.readUInt64(bytes)
        address = try reader.readAddress(bytes)
    }
}

extension ByteWriter {
    /// Length u16, then as an operator writes it; nothing for none.
    package mutating func append(address: ListenAddress?) {
        append(lengthPrefixed16: Array((address?.description ?? "").utf8))
    }
}

extension ByteReader {
    /// A last byte that earlier versions did not write.
    mutating func readCopies(_ bytes: RawSpan) -> Int {
        (try? readUInt8(bytes)).map(Int.init) ?? NodeRegistry.usualCopies
    }

    package mutating func readAddress(_ bytes: RawSpan) throws(ByteShortage) -> ListenAddress? {
        let text = bytes.array(try takeLengthPrefixed16(bytes))
        if text.isEmpty { return nil }
        guard let address = ListenAddress(String(decoding: text, as: UTF8.self)) else {
            throw ByteShortage()
        }
        return address
    }
}
