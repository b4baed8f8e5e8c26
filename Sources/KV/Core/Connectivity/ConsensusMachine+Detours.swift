import Base

/// Passes consensus frames around broken links (`relayed`).
///
/// A range of the serving majority may need the vote of a node outside it, or be led by one that
/// has to hand it over. With detours, any path of working links will do for both. Traffic between
/// workers takes no detour, which is why the serving nodes must be fully connected.
///
/// ```
///   origin u64 | destination u64 | hops left u8 | kind u8 | the frame's body to the end
/// ```
/// Like every frame between cluster loops, a relayed one may be lost or overtaken. A frame from
/// node 0 is padding.
extension ConsensusMachine {
    /// Moves this turn's frames for each node behind a broken link to the first hop of its detour.
    func applyDetours() {
        let detours = connectivity.links.graph.detours
        guard !detours.isEmpty else { return }
        for node in detours.keys.sorted() {
            let block = sendBuffer.block(to: WorkerAddress(node: node, worker: .consensus))
            let frames = block.bytes.array
            block.empty()
            _ = frames.withUnsafeBytes { bytes in
                SendBuffer.forEachFrame(in: bytes) { divert($0, $1, to: block.address) }
            }
        }
    }

    private func divert(_ kind: MessageKind, _ body: RawSpan, to target: WorkerAddress) {
        if kind.takesDetours {
            relay(
                kind, body, from: address.node, to: target.node,
                hops: ConnectivityLimits.relayHopsMax)
        }
        // Heartbeats go both ways, because the direct ones show when the link has healed.
        if !kind.takesDetours || kind == .nodeAlive {
            sendBuffer.send(kind, to: target) { $0.append(body) }
        }
    }

    private func relay(
        _ kind: MessageKind, _ body: RawSpan, from origin: NodeID, to target: NodeID, hops: UInt8
    ) {
        let next = connectivity.links.graph.detours[target] ?? target
        sendBuffer.send(.relayed, to: WorkerAddress(node: next, worker: .consensus)) { writer in
            writer.append(bigEndian: origin.rawValue)
            writer.append(bigEndian: target.rawValue)
            writer.append(hops)
            writer.append(kind.rawValue)
            writer.append(body)
        }
    }

    /// Pads this turn's heartbeats, so that a link that drops large packets counts as broken. A
    /// block arrives whole or not at all. Working links are tested only now and then.
    func padHeartbeats() {
        let (graph, turn) = (connectivity.links.graph, peers.ticks / options.heartbeatTicks)
        let isForAll = turn % ConnectivityLimits.paddingStride == 0
        let isIntact = graph.detours.isEmpty && graph.reachable.count > peers.nodes.count
        guard isForAll || !isIntact else { return }
        let padding = [UInt8](repeating: 0, count: ConnectivityLimits.paddingBytes)
        for node in peers.nodes
        where isForAll || graph.detours[node] != nil || !graph.reachable.contains(node) {
            sendBuffer.send(.relayed, to: WorkerAddress(node: node, worker: .consensus)) {
                $0.append(padding)
            }
        }
    }

    func receiveRelayed(_ body: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let origin = NodeID(try reader.readUInt64(body))
        if origin == NodeID(0) { return }
        let target = NodeID(try reader.readUInt64(body))
        let hops = try reader.readUInt8(body)
        guard let kind = MessageKind(rawValue: try reader.readUInt8(body)), kind.takesDetours else {
            throw ByteShortage()
        }
        // A detour must not let in a node whose own link would be refused.
        guard peers.nodes.contains(origin), !recovery.ignoredNodes.contains(origin),
            connectivity.links.nodeRegistry[origin]?.standing != .gone
        else { return }
        let frame = body.extracting(reader.offset..<reader.end)
        if target == address.node {
            var fields = ByteReader(frame)
            peers.hearIndirectly(origin)
            try receiveFromNode(
                kind, frame, &fields, WorkerAddress(node: origin, worker: .consensus))
        } else if hops > 0, connectivity.links.graph.reachable.contains(target) {
            relay(kind, frame, from: origin, to: target, hops: hops - 1)
        }
    }
}

extension MessageKind {
    fileprivate var takesDetours: Bool {
        self == .raft || self == .nodeAlive || self == .snapshotPart || self == .snapshotStatus
            || self == .replicaQuery || self == .replicaGone || self == .largeWanted
            || self == .largePart
    }
}
