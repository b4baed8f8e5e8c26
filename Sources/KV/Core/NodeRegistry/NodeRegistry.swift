import Base

/// The node registry: each node's address, membership status and current epoch.
///
/// An epoch is one run of a node's process. Membership and the fencing of an epoch are decided only
/// by the log of the `system` range, never by local suspicion, so all nodes act on the same
/// information. Holds at most `RangeLimits.replicasMax` nodes, including those that have left.
package struct NodeRegistry: Equatable, Sendable {
    /// Whether a node belongs to the cluster.
    package enum Standing: UInt8, Sendable, CaseIterable {
        case stays = 0
        /// The node is leaving, and its votes are being moved to other nodes. If it restarts before
        /// that is done, it continues leaving in its next epoch.
        case leaves = 1
        /// The node has left permanently. Any node that uses its ID is rejected, until a front
        /// node's ID is given to the next front node.
        case gone = 2
        /// Other nodes have taken over its votes. It becomes `gone` as soon as its epoch ends.
        case left = 3
    }

    /// The registry's record of one node.
    package struct Node: Equatable, Sendable {
        /// The node's newest epoch, or 0 if none has started.
        package var epoch = LivenessEpoch(0)
        /// Whether `epoch` has been fenced and no newer one has started.
        package var isOver = true
        /// The address on which the node accepts links. Nil until it has announced one.
        package var address: ListenAddress?
        package var standing = Standing.stays
        package var role = NodeRole.full
        /// The ticket with which a front node was admitted, and otherwise 0.
        package var ticket: UInt64 = 0
        /// Whether the node leaves only to join again in another role.
        package var isRejoining = false
        /// Whether an operator has taken the node out of service. A drained node serves no clients
        /// and leads only ranges that no other node can lead. It keeps its votes. The flag persists
        /// across restarts.
        package var isDrained = false
        /// The node's failure domain (`cluster.zone`), or empty if it has named none.
        package var zone = ""
        /// The node's name (`node.name`), or empty until it has registered one. Not unique.
        package var name = ""
        /// The cluster versions that the node's release works with, or nil until it has registered
        /// them.
        package var versions: VersionRange?
        /// Whether `versions` was registered in `epoch`. A new epoch may run another release.
        package var areVersionsCurrent = false
        /// When the epoch `ended` was last heard. Zero before `ClusterVersion.isolation`.
        package var endedAt = WallTime.zero
        /// The former values of `endedAt`. Empty before `ClusterVersion.backlogs`.
        var earlierEnds = EarlierEnds()
        /// Position of the last change in the log.
        package var changedAt: UInt64 = 0

        package init() {}

        /// Whether the node was told to leave and is not gone yet.
        package var isLeaving: Bool { standing == .leaves || standing == .left }

        /// Whether the node does the work of its role and is expected to keep doing so.
        package var isInService: Bool { standing == .stays && !isOver && !isDrained }

        /// The last fenced epoch, or 0 if there is none.
        package var ended: LivenessEpoch {
            isOver || epoch.rawValue == 0 ? epoch : LivenessEpoch(epoch.rawValue - 1)
        }

        /// When a fenced epoch was last heard, or zero if that is unknown.
        package func endTime(of epoch: LivenessEpoch) -> WallTime {
            earlierEnds.time(of: epoch) ?? endedAt
        }

        /// Records when the live epoch was last heard.
        fileprivate mutating func recordEnd(at time: WallTime, in version: ClusterVersion) {
            if version.keepsEarlierEnds, endedAt != .zero {
                earlierEnds.append(endedAt, through: ended)
            }
            endedAt = version.timesEpochChanges ? time : .zero
        }
    }

    package private(set) var nodes: [NodeID: Node] = [:]
    /// The number of voters per range with which the cluster was bootstrapped, or 0 until then.
    /// `voters(of:)` gives the number in force.
    package private(set) var votersMax = 0
    /// The desired number of replicas of each range of routes or retained messages.
    package private(set) var copiesMax = NodeRegistry.defaultCopies
    /// The default for `copiesMax`. It also applies to clusters bootstrapped before the number was
    /// configurable.
    package static let defaultCopies = 7
    /// The log position of the last change. A registry with a higher version is newer.
    package private(set) var version: UInt64 = 0
    private(set) var settings = ClusterSettings()
    /// The longest name of a zone or a node, in bytes.
    package static let nameBytesMax = 63

    package init() {}

    /// The desired number of voters of each range of a store. 0 until the cluster has been
    /// bootstrapped.
    package func voters(of store: StoreKind) -> Int { settings.voters(of: store) ?? votersMax }

    /// Whether an operator has suspended automatic splits, and all moves that are not repairs.
    package var isBalancerPaused: Bool { settings.isBalancerPaused }

    /// Routes and queues have been repaired after every recovery or restore up to this
    /// `RangeMap.recoveryGeneration`.
    package var repairedGeneration: UInt64 { settings.repairedGeneration }

    /// Describes where a node's `cluster.voters` and `cluster.replicas` differ from the numbers in
    /// force.
    package func differences(voters configured: Int, copies: Int) -> [String] {
        guard votersMax > 0 else { return [] }
        let stores = StoreKind.allCases.filter { voters(of: $0) != configured }.map {
            "cluster.voters is \(configured), but the cluster uses \(voters(of: $0)) for \($0)"
        }
        guard copies != copiesMax else { return stores }
        return stores + ["cluster.replicas is \(copies), but the cluster uses \(copiesMax)"]
    }

    /// Why `setVoters` would refuse `count` now, or nil if it would accept it.
    package func refusal(ofVoters count: Int) -> VotersRefusal? {
        guard ClusterSettings.voterCounts.contains(count) else { return .outOfRange }
        guard count % 2 == 1 else { return .even }
        let available = storing(.stays).count { nodes[$0]?.isOver == false }
        return count <= available ? nil : .tooFewNodes(available: available)
    }

    package subscript(node: NodeID) -> Node? { nodes[node] }

    package func isAlive(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        guard let known = nodes[node] else { return false }
        return known.epoch == epoch && !known.isOver
    }

    /// The live nodes, sorted by ID.
    package var alive: [NodeID] { nodes.filter { !$0.value.isOver }.keys.sorted() }

    /// The nodes with the given membership status, sorted by ID.
    package func all(_ standing: Standing) -> [NodeID] {
        nodes.filter { $0.value.standing == standing }.keys.sorted()
    }

    // MARK: Changes, each at a position of the log

    mutating func change(
        _ node: NodeID, at position: UInt64, _ body: (inout Node) -> Void
    ) {
        body(&nodes[node, default: Node()])
        nodes[node]?.changedAt = position
        version = max(version, position)
    }

    /// Starts an epoch. Returns false if it has already started or the node is gone.
    mutating func begin(
        _ node: NodeID, _ epoch: LivenessEpoch, at position: ApplyPosition
    ) -> Bool {
        if let known = nodes[node], known.epoch >= epoch || known.standing == .gone {
            return false
        }
        guard makeRoom(for: node) else { return false }
        change(node, at: position.index) {
            if !$0.isOver { $0.recordEnd(at: position.time, in: position.version) }
            $0.epoch = epoch
            $0.isOver = false
            $0.areVersionsCurrent = false
        }
        return true
    }

    /// Fences a node's epochs up to `epoch`. Returns false if there was nothing to fence. A node
    /// with status `left` becomes `gone`, and so does a front node.
    mutating func end(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition
    ) -> Bool {
        if epoch == Self.allEpochs { return expel(node, at: position.index) }
        if let known = nodes[node], known.isJoining, known.nextEpoch == epoch {
            cancelAdmission(of: node, at: position.index)
            return true
        }
        guard let known = nodes[node], known.epoch <= epoch, !known.isOver else { return false }
        change(node, at: position.index) {
            $0.recordEnd(at: position.time, in: position.version)
            $0.isOver = true
            if $0.standing == .left { $0.standing = .gone }
            if $0.role == .front { $0.standing = .gone }
        }
        return true
    }

    /// Fencing a node through this epoch expels it.
    package static let allEpochs = LivenessEpoch(.max)

    /// Expels a node. After a recovery, the registry may not know the node or its latest epochs,
    /// although other ranges do. The ID of an expelled front node is not used again.
    private mutating func expel(_ node: NodeID, at position: UInt64) -> Bool {
        guard nodes[node]?.standing != .gone || isFront(node), makeRoom(for: node) else {
            return false
        }
        change(node, at: position) {
            if $0.role == .front {
                ($0.role, $0.ticket) = (.full, 0)
                $0.epoch.rawValue &+= RoleLimits.epochLeap
            }
            $0.epoch = LivenessEpoch($0.epoch.rawValue &+ RecoveryLimits.epochLeap)
            $0.isOver = true
            $0.standing = .gone
        }
        return true
    }

    /// `replicas` are the nodes in the Raft group of `system`.
    mutating func apply(
        _ command: NodeRegistryCommand, at position: UInt64, time: WallTime, replicas: [NodeID]
    ) -> NodeRegistryResponse {
        switch command {
        case .found(let addresses, let votersMax, let copiesMax):
            // Every initial member proposes this command. Only the first one takes effect.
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
        case .admitFront(let request, let address):
            return admitFront(request, address, at: position, time: time, replicas: replicas)
        case .setRole(let node, let epoch, let role):
            return setRole(role, of: node, in: epoch, at: position)
        case .leave(let node): return leave(node, at: position)
        case .drain(let node, let isDrained): return drain(node, isDrained, at: position)
        case .left(let node):
            guard let known = nodes[node], known.isLeaving else { return .unknown }
            // The node repeats this command in its next epoch.
            guard !known.isOver else { return .dead }
            change(node, at: position) { $0.standing = .left }
        case .remove(let node):
            guard let known = nodes[node], known.standing != .gone else { return .unknown }
            guard known.isOver else { return .alive }
            if known.isJoining { cancelAdmission(of: node, at: position) }
            change(node, at: position) { $0.standing = .gone }
        case .setZone(let node, let zone):
            guard let known = nodes[node], known.standing != .gone else { return .unknown }
            if known.zone != zone { change(node, at: position) { $0.zone = zone } }
        case .setName(let node, let name):
            guard let known = nodes[node], known.standing != .gone else { return .unknown }
            if known.name != name { change(node, at: position) { $0.name = name } }
        case .setVersions(let node, let epoch, let versions):
            register(versions, of: node, in: epoch, at: position)
        case .finalize(let target, let node): return finalize(target, by: node, at: position)
        case .setVoters(let store, let count): return setVoters(of: store, to: count, at: position)
        case .finishRepair(let generation):
            guard activeVersion?.repairsAfterRecovery == true else { return .malformed }
            guard generation > repairedGeneration else { return .done }
            settings.finishRepair(of: generation, at: position)
            version = max(version, position)
        case .setBalancerPaused(let isPaused):
            guard isPaused != isBalancerPaused else { return .done }
            settings.setBalancerPaused(isPaused, at: position)
            version = max(version, position)
        }
        return .done
    }

    private mutating func setVoters(of store: StoreKind, to count: Int, at position: UInt64)
        -> NodeRegistryResponse
    {
        switch refusal(ofVoters: count) {
        case .outOfRange, .even: return .malformed
        case .tooFewNodes: return .last
        case nil: break
        }
        guard count != voters(of: store) else { return .done }
        settings.setVoters(of: store, to: count, at: position)
        version = max(version, position)
        return .done
    }

    private mutating func register(
        _ versions: VersionRange, of node: NodeID, in epoch: LivenessEpoch, at position: UInt64
    ) {
        if let known = nodes[node], known.epoch == epoch, !known.areVersionsCurrent {
            change(node, at: position) { ($0.versions, $0.areVersionsCurrent) = (versions, true) }
        }
        if let first = firstVersion(registering: versions, of: node) {
            activate(first, at: position)
        }
    }

    private mutating func finalize(_ target: ClusterVersion, by node: NodeID, at position: UInt64)
        -> NodeRegistryResponse
    {
        if let activeVersion, activeVersion >= target { return .done }
        guard obstacles(to: target, besides: node).isEmpty else { return .outdated }
        activate(target, at: position)
        return .done
    }

    private mutating func activate(_ target: ClusterVersion, at position: UInt64) {
        settings.activate(target, at: position)
        version = max(version, position)
    }

    private mutating func leave(_ node: NodeID, at position: UInt64) -> NodeRegistryResponse {
        guard let known = nodes[node], known.standing != .gone else { return .unknown }
        guard !known.isOver else { return .dead }
        guard !known.isLeaving else { return .done }
        guard known.role == .front || hasOtherNodeInService(node, \.storesData) else {
            return .last
        }
        change(node, at: position) { $0.standing = .leaves }
        return .done
    }

    private mutating func drain(_ node: NodeID, _ isDrained: Bool, at position: UInt64)
        -> NodeRegistryResponse
    {
        guard let known = nodes[node], known.standing != .gone else { return .unknown }
        guard known.isDrained != isDrained else { return .done }
        let hasOther = hasOtherNodeInService(node) {
            known.role.servesClients ? $0.servesClients : $0.storesData
        }
        guard hasOther || !isDrained else { return .last }
        change(node, at: position) { $0.isDrained = isDrained }
        return .done
    }

    private func hasOtherNodeInService(_ node: NodeID, _ canTakeOver: (NodeRole) -> Bool) -> Bool {
        nodes.contains { $0.key != node && $0.value.isInService && canTakeOver($0.value.role) }
    }

    /// If the registry is full, evicts the node that left earliest to make room for a new one.
    mutating func makeRoom(for node: NodeID) -> Bool {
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

    mutating func restore(_ settings: ClusterSettings) {
        self.settings = settings
        version = max(version, settings.changedAt)
    }
}

/// The wire format (`nodeRegistry`). The replica of `system` sends it to every loop of its node. It
/// is also sent to nodes that do not have that range yet.
///
/// ```
///   version u8 = 1 | position u64 | voters u8 | count u16, each: node u64 | node's record
///   copies u8 | settings, if any have been changed: see `ClusterSettings`
///   node's record: epoch u64 | flags u8 | status u8 | position u64 | address: length u16, text
///                  ticket, if it is a front node: u64
///                  zone, if flag 4 is set: length u16, text
///                  name, if flag 8 is set: length u16, text
///                  versions, if flag 16 is set: oldest u8, newest u8
///                  ended at, if flag 64 is set: u64
///                  earlier ends, if flag 128 is set: see `EarlierEnds`
///   status:        standing + 16 * role + 64 if it is rejoining
///   flags:         1 is fenced, 2 is drained, 4 has a zone, 8 has a name, 16 has versions,
///                  32 they were registered in this epoch, 64 has an end time, 128 has earlier ends
/// ```
extension NodeRegistry: WireRecord {
    package static let formatVersion: UInt8 = 1

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&version)
        wire.number(&votersMax, .u8)
        wire.dictionary(&nodes, .u16)
        // Earlier releases did not write the number of copies.
        if wire.continues() { wire.number(&copiesMax, .u8) }
        if wire.continues(if: settings.changedAt > 0) { wire.field(&settings) }
    }
}

extension NodeRegistry.Node: WireRecord {
    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&epoch)
        let flags = wire.flags()
        wire.flag(&isOver, flags[1])
        wire.flag(&isDrained, flags[2])
        wire.flag(&areVersionsCurrent, flags[32])
        codeStatus(&wire)
        wire.field(&changedAt)
        var text = address?.description ?? ""
        wire.lenientText(&text)
        address = ListenAddress(text)
        wire.require(address != nil || text.isEmpty)
        if role == .front { wire.field(&ticket) }
        if wire.has(flags[4], if: !zone.isEmpty) { wire.name(&zone) }
        if wire.has(flags[8], if: !name.isEmpty) { wire.name(&name) }
        wire.field(&versions, flags[16])
        if wire.has(flags[64], if: endedAt != .zero) { wire.field(&endedAt) }
        if wire.has(flags[128], if: !earlierEnds.isEmpty) { wire.field(&earlierEnds) }
    }

    private mutating func codeStatus(_ wire: inout Wire) {
        var status: UInt8 = standing.rawValue | role.code << 4 | (isRejoining ? 64 : 0)
        wire.field(&status)
        standing = wire.require(NodeRegistry.Standing(rawValue: status & 0x8F), or: .stays)
        role = wire.require(try? NodeRole(code: status >> 4 & 3), or: .full)
        isRejoining = status & 64 != 0
    }
}

extension ByteReader {
    /// Reads the trailing byte with the number of copies. Earlier releases did not write it.
    mutating func readCopies(_ bytes: RawSpan) -> Int {
        (try? readUInt8(bytes)).map(Int.init) ?? NodeRegistry.defaultCopies
    }
}

extension Wire {
    /// The name of a node or a zone.
    mutating func name(_ name: inout String) {
        lenientText(&name)
        require(name.utf8.count <= NodeRegistry.nameBytesMax)
    }
}
