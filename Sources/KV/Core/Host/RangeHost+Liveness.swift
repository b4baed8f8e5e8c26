import Base

/// Lives of nodes: the leader of the `system` range hears of every node by its requests for a
/// lease, and writes into the log when one begins, or has ended.
///
/// ```
///  node --LeaseRequest(system, epoch)--> leader: new epoch -> begin
///  cluster loop --nodeSilent-----------> leader: no lease either -> fence
///  log of system --> RosterMachine at every node --roster--> every host: fences the ended life
///                                                              in each range that it leads
/// ```
/// A node whose own life is over hears so as well and must begin another: `isOver`.
extension RangeHost {
    /// This node's life was ended by the others: nothing that it does counts any more.
    package var isOver: Bool {
        guard let life = nodeRegistry[address.node] else { return false }
        return life.ended >= epoch
    }

    /// This host leads `system` from now on.
    func beginWatch() {
        watchedSince = now
        heardAt = [:]
        heartbeatWrittenAt = [:]
    }

    /// The leader of `system` has heard of a node.
    func recordHeartbeat(_ node: NodeID, _ epoch: LivenessEpoch, _ replica: RangeReplica) {
        heardAt[node] = now
        guard let known = nodeRegistry[node], known.epoch >= epoch else {
            return write(.begin, node, epoch, to: replica)
        }
    }

    /// The cluster loop has heard nothing of a node for `silenceMax`.
    func receiveSilence(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let node = NodeID(try reader.readUInt64(body))
        guard let replica = replicaByID[.system], replica.isLeading, let life = nodeRegistry[node],
            !life.isOver, heardAt[node, default: .zero] + RangeLimits.leaseTime <= now
        else { return }
        write(.fence, node, life.epoch, to: replica)
    }

    /// Ends the lives of those whose workers the leader of `system` has not heard for long.
    func checkLiveness(_ replica: RangeReplica) {
        guard replica.isLeading, replica.descriptor.id.store == .system else { return }
        for node in nodeRegistry.alive where node != address.node {
            let heard = max(heardAt[node] ?? .zero, watchedSince)
            if heard + RangeLimits.standstillMax <= now, let life = nodeRegistry[node] {
                write(.fence, node, life.epoch, to: replica)
            }
        }
    }

    /// Once for a change, or again after a time if nothing has come of it.
    private func write(
        _ kind: EntryKind, _ node: NodeID, _ epoch: LivenessEpoch, to replica: RangeReplica
    ) {
        guard heartbeatWrittenAt[node, default: .zero] + RangeLimits.silenceMax <= now else {
            return
        }
        heartbeatWrittenAt[node] = now
        enqueue(kind, from: address, replica) { writer in
            writer.append(bigEndian: node.rawValue)
            writer.append(bigEndian: epoch.rawValue)
        }
    }

    /// The log of `system` has changed who lives.
    func receiveNodeRegistry(_ body: RawSpan) throws(ByteShortage) {
        let update = try NodeRegistry(body)
        // Another node, or another loop of this one, may be behind.
        guard update.version >= nodeRegistry.version else { return }
        if update != nodeRegistry { nodeRegistryChangedAt = now }
        let begun = update.alive.filter { update[$0]?.epoch != nodeRegistry[$0]?.epoch }
        nodeRegistry = update
        recordAbsences()
        reportSoon()
        for replica in replicas where replica.isLeading {
            fenceEnded(in: replica)
            tellTime(of: replica, to: begun)
        }
        heartbeatWrittenAt = [:]
    }

    /// Tells a range of every life that is over and that it still takes for one.
    func fenceEnded(in replica: RangeReplica) {
        guard replica.descriptor.id.store != .system else { return }
        for (node, life) in nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where life.ended > replica.lanes.floor(of: node) {
            fence(node, through: life.ended, in: replica)
        }
    }

    /// Nodes that have begun a life, or come to replicate a range, learn its time before they may
    /// lead it: see `RangeClock`.
    func tellTime(of replica: RangeReplica, to nodes: [NodeID]) {
        guard replica.descriptor.id.store != .system else { return }
        for node in nodes where node != address.node && replica.members.replica(on: node) != nil {
            guard let life = nodeRegistry[node] else { continue }
            enqueue(.begin, from: address, replica) { writer in
                writer.append(bigEndian: node.rawValue)
                writer.append(bigEndian: life.epoch.rawValue)
            }
        }
    }

    // MARK: Roll call of owners

    /// A new leader does not know who owns the client ids of transient sessions: it answers no
    /// question before every worker of every living node has told it.
    func beginOwnerResync(_ replica: RangeReplica) {
        guard replica.descriptor.id.store == .inbox, isShared(replica) else { return }
        replica.ownerResync = OwnerResync(term: replica.descriptor.leaderTerm, startedAt: now)
        leasesDue = .zero
    }

    func tendOwnerResync(_ replica: RangeReplica) {
        guard replica.isLeading, replica.ownerResync != nil else { return }
        if isOwnerResyncDone(replica) {
            replica.ownerResync = nil
            return
        }
        guard let call = replica.ownerResync, call.askAt <= now else { return }
        replica.ownerResync?.recordAsked(at: now)
        let isLate = call.toldAt + RangeLimits.ownerResyncMax <= now
        for node in nodeRegistry.alive where !call.isComplete(node) {
            let wanted = OwnerResyncRequest(
                range: replica.descriptor.id, bounds: replica.descriptor.bounds, term: call.term,
                leader: address, isRelayed: false)
            sendBuffer.send(
                .ownerResyncRequest, to: WorkerAddress(node: node, worker: WorkerIndex(0))
            ) {
                wanted.encode(into: &$0)
            }
            // Others may reach it.
            if isLate, let consensus {
                sendBuffer.send(.nodeSilent, to: consensus) { $0.append(bigEndian: node.rawValue) }
            }
        }
    }

    /// What is known of the living must be younger than this leadership.
    private func isOwnerResyncDone(_ replica: RangeReplica) -> Bool {
        guard let call = replica.ownerResync else { return true }
        return nodeRegistryKnownAt >= call.startedAt
            && nodeRegistry.alive.allSatisfy { call.isComplete($0) }
    }

    /// Whether the range has heard that earlier lives of this node are over. Until then its machine
    /// knows of receivers and owners on workers that there may be no more.
    func hasFencedEarlierEpochs(_ replica: RangeReplica) -> Bool {
        guard let endedEpoch, replica.descriptor.id.store != .system else { return true }
        return replica.lanes.floor(of: address.node) >= endedEpoch
    }

    /// A question may be put to the machine: its asker's life has begun and the ones before are
    /// over here too, as are those of this node, and every owner is known.
    func mayAsk(_ query: Query, from sender: WorkerAddress, _ replica: RangeReplica) -> Bool {
        guard hasFencedEarlierEpochs(replica) else { return false }
        guard isShared(replica) else { return true }
        let hasFencedSenderEpochs =
            replica.lanes.floor(of: sender.node).rawValue + 1 >= query.epoch.rawValue
        switch replica.descriptor.id.store {
        case .retain, .system: return true
        case .dist: return sender.node == address.node || hasFencedSenderEpochs
        case .inbox:
            return replica.ownerResync == nil && nodeRegistry.isAlive(sender.node, query.epoch)
                && hasFencedSenderEpochs
        }
    }

    func takeOwnerResync(_ item: HostItem, of replica: RangeReplica) {
        let bytes = RawSpan(_unsafeBytes: payload(of: item, replica))
        guard let told = try? OwnerResyncDone(bytes), replica.ownerResync?.term == told.term else {
            return
        }
        replica.ownerResync?.note(item.from, workers: Int(told.workers), at: now)
        leasesDue = .zero
    }
}

/// Which workers have told a new leader of their connections.
struct OwnerResync {
    let term: UInt64
    let startedAt: Instant
    /// When a worker told last, or the roll call began.
    private(set) var toldAt: Instant
    /// When those who have not told are asked, and the pause behind it: it doubles, so that long
    /// answers do not pile up.
    private(set) var askAt = Instant.zero
    private var pause = RangeLimits.ownerResyncRepeat
    private var told: [NodeID: (workers: Set<WorkerIndex>, count: Int)] = [:]

    init(term: UInt64, startedAt: Instant) {
        self.term = term
        self.startedAt = startedAt
        toldAt = startedAt
    }

    mutating func recordAsked(at now: Instant) {
        askAt = now + pause
        pause = min(pause + pause, RangeLimits.ownerResyncRepeatMax)
    }

    func isComplete(_ node: NodeID) -> Bool {
        told[node].map { $0.workers.count >= $0.count } ?? false
    }

    mutating func note(_ address: WorkerAddress, workers: Int, at now: Instant) {
        toldAt = now
        told[address.node, default: ([], workers)].workers.insert(address.worker)
        told[address.node]?.count = workers
    }
}

/// A new leader asks a node's first worker, which asks the others, to announce the connections
/// that own a client id of the range (`ownerResyncRequest`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | leader (node u64, worker u16)
///  is relayed u8 | has end u8 | start: length u32, key | end: length u32, key
/// ```
package struct OwnerResyncRequest: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var bounds: KeyBounds
    package var term: UInt64
    package var leader: WorkerAddress
    package var isRelayed: Bool

    package init(
        range: RangeID, bounds: KeyBounds, term: UInt64, leader: WorkerAddress, isRelayed: Bool
    ) {
        self.range = range
        self.bounds = bounds
        self.term = term
        self.leader = leader
        self.isRelayed = isRelayed
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(address: leader)
        writer.append(isRelayed ? 1 : 0)
        writer.append(bounds.end == nil ? 0 : 1)
        writer.append(lengthPrefixed32: bounds.start.span.bytes)
        if let end = bounds.end { writer.append(lengthPrefixed32: end.span.bytes) }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        leader = try reader.readWorkerAddress(bytes)
        isRelayed = try reader.readUInt8(bytes) != 0
        let hasEnd = try reader.readUInt8(bytes) != 0
        bounds = KeyBounds(start: bytes.array(try reader.takeLengthPrefixed32(bytes)), end: nil)
        if hasEnd { bounds.end = bytes.array(try reader.takeLengthPrefixed32(bytes)) }
    }
}

/// A worker has announced all of its connections to a new leader (`ownerResyncDone`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | term u64 | workers of the node u16
/// ```
package struct OwnerResyncDone: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var term: UInt64
    package var workers: UInt16

    package init(range: RangeID, term: UInt64, workers: UInt16) {
        self.range = range
        self.term = term
        self.workers = workers
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(bigEndian: workers)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        workers = try reader.readUInt16(bytes)
    }
}
