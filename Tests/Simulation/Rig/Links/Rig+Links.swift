import Base
import Broker
import Cluster

/// The network between the nodes, and what the shells do with the events of their links.
extension Rig {
    /// One direction of the link between two nodes, by node index from 0.
    package struct Direction: Hashable {
        var from: Int
        var to: Int

        package init(from: Int, to: Int) { (self.from, self.to) = (from, to) }

        package var reversed: Direction { Direction(from: to, to: from) }
    }

    static func address(of id: NodeID) -> ListenAddress {
        .ip(.v4Loopback, port: UInt16(truncatingIfNeeded: id.rawValue))
    }

    /// Whether each loop of a node has completed a handshake with every other running node.
    package func hasOpenedLinks(of node: Int) -> Bool {
        let others = disks.indices.filter { $0 != node && !dead.contains($0) }.map(id(of:))
        return (workers(of: node) + [clusterLoop(of: node)]).allSatisfy { loop in
            others.allSatisfy { links[loop]?.machine.incarnation(of: $0) != nil }
        }
    }

    // MARK: The network

    /// The node whose process has this ID and is not dead.
    func runningNode(with id: NodeID) -> Int? {
        disks.indices.first { disks[$0].node == id && !dead.contains($0) }
    }

    /// Whether a connection attempt gets an answer now, which needs both directions.
    func canDial(_ id: NodeID, from loop: Int) -> Bool {
        let known = runningNode(with: id) ?? disks.firstIndex { $0.node == id }
        guard let other = known.map(clusterLoop) else { return true }
        return !isSevered(loop, other) && !isSevered(other, loop)
    }

    /// The kernel picks a worker, which passes a connection of a cluster loop on to its own.
    func acceptor(on id: NodeID, for loop: Int) -> RigLinks? {
        guard let node = runningNode(with: id) else { return nil }
        return links[isWorker(loop) ? anyWorker(of: node, &random) : clusterLoop(of: node)]
    }

    func links(of worker: WorkerIndex, beside loop: Int) -> RigLinks {
        guard let other = links[self.loop(worker, of: node(of: loop))] else {
            preconditionFailure("loop \(worker.rawValue) has no links")
        }
        return other
    }

    func isThin(to loop: Int) -> Bool { thinLink.map { clusterLoop(of: $0.node) } == loop }

    private func workerLink(from sender: Int, to receiver: Int) -> ThinLink? {
        guard !workerBandwidths.isEmpty, isWorker(receiver) else { return nil }
        let rate = workerBandwidths[node(of: sender)] ?? workerBandwidths[node(of: receiver)]
        return rate.map { ThinLink(to: node(of: receiver), bytesPerSecond: $0) }
    }

    func transmit(
        _ bytes: UnsafeRawBufferPointer, from sender: Int, to receiver: Int, on socket: RigSocket
    ) {
        var slow = workerLink(from: sender, to: receiver)
        guard slow != nil || isThin(to: receiver) else {
            return socket.append(
                bytes, due: arrival(from: node(of: sender), at: node(of: receiver)))
        }
        for start in stride(from: 0, to: bytes.count, by: ThinLink.segmentBytes) {
            let segment = bytes[start...].prefix(ThinLink.segmentBytes)
            let due =
                slow?.arrival(of: segment.count, at: socket, now: now)
                ?? thinLink?.arrival(of: segment.count, at: socket, now: now)
            socket.append(UnsafeRawBufferPointer(rebasing: segment), due: due ?? now)
        }
    }

    // MARK: The shells

    func hearBytes(from node: NodeID, at loop: Int) {
        if !isWorker(loop) { consensus[self.node(of: loop)].hearBytes(from: node) }
    }

    /// Unless the rig mimics the shell, the block waits for the next turn. A test can then look at
    /// it, or hold it up with `isolated`.
    func receiveLinked(
        _ block: UnsafeRawBufferPointer, from address: WorkerAddress, in epoch: LivenessEpoch?,
        at loop: Int
    ) {
        guard isWorker(loop) else { return consensus[node(of: loop)].receive(block, from: address) }
        if let sender = index(of: address),
            !options.mimicsShell || isCut(sender, loop) || !mail[loop].lanes[sender].isEmpty
        {
            isMoving = true
            return mail[loop].append(block, by: sender, from: address, in: epoch, due: .zero)
        }
        rigWorkers[loop].worker.mail(block, from: address, in: epoch)
    }

    func handle(_ event: LinkEvent, at loop: Int) {
        guard isWorker(loop) else {
            if case .reachable(let other, _) = event {
                consensus[node(of: loop)].sendHealth(to: other)
            }
            return
        }
        let worker = rigWorkers[loop].worker
        switch event {
        case .reachable(let other, let epoch):
            if !lateLinks.contains(loop) { worker.linkOpened(to: other, epoch) }
        case .ended(let other, let epoch): worker.linkEnded(to: other, epoch)
        case .refusedBy(let other, .removed, _):
            if worker.heeds(other) { links[loop]?.isRemoved = true }
        default: break
        }
    }
}
