import Base
import KV
import Policy

/// A change of the roster that this worker has proposed, and who wants to know what came of it.
enum NodeRegistryTask {
    /// This node says where it is.
    case own
    /// Somebody at the door, who knocks again if need be.
    case guest
    /// A request of the query door, by its ticket.
    case admin(UInt64)
    /// This node leaves, and others have its votes.
    case left
}

/// Who belongs to the cluster: what the `system` range says, what this node tells it, and nodes
/// that want to join.
///
/// ```
///  new node --hello, unknown here--> any worker --admit--> system --roster--> every loop of every
///  node: opens links to it; leaders of ranges give it replicas (RangeHost+Placement)
/// ```
/// A node that has no replica of `system` yet hears the roster from whoever it has a link to.
extension Worker {
    func receiveNodeRegistry(_ body: RawSpan, from sender: WorkerAddress) {
        host.receive(.nodeRegistry, body, from: sender, now: now)
        if sender.node != address.node {
            return tellLoops(.nodeRegistry) { $0.append(body) }
        }
        port.nodeRegistryChanged(host.nodeRegistry)
        recordLiveness()
        followDrain()
        introduceNode()
    }

    /// Every other loop of this node.
    private func tellLoops(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(kind, to: loop, write)
        }
        sendBuffer.send(kind, to: WorkerAddress(node: address.node, worker: .consensus), write)
    }

    // MARK: Where nodes are

    /// The first worker sees to it that the roster says where this node is.
    func introduceNode() {
        guard address.worker == WorkerIndex(0), !cluster.isRegistering,
            let advertised = options.initialMembers[address.node],
            host.nodeRegistry[address.node]?.address != advertised
        else { return }
        let isBootstrapped = host.nodeRegistry.votersMax > 0
        let isProposed = change(
            isBootstrapped
                ? .admit(address.node, advertised)
                : .found(
                    options.initialMembers.sorted { $0.key < $1.key }.map { ($0.key, $0.value) },
                    votersMax: options.votersMax, copiesMax: options.copiesMax),
            .own)
        if isProposed { cluster.beginRegistering() }
    }

    /// A link to a node is open: it may not know the others.
    package func sendNodeRegistry(to node: NodeID) {
        guard address.worker == WorkerIndex(0), !host.nodeRegistry.nodes.isEmpty else { return }
        sendBuffer.send(.nodeRegistry, to: WorkerAddress(node: node, worker: WorkerIndex(0))) {
            host.nodeRegistry.encode(into: &$0)
        }
    }

    /// A node has opened a link and says where it listens, or has answered there as a seed: the
    /// roster may be of earlier times, or not be there yet.
    package func nodeHandshakeDone(_ node: NodeID, from address: ListenAddress) {
        let moved = MovedNode(node: node, address: address)
        tellLoops(.nodeMoved) { moved.encode(into: &$0) }
    }

    func receiveMove(_ body: RawSpan) {
        guard let moved = try? MovedNode(body) else {
            metrics.damagedFrames &+= 1
            return
        }
        port.nodeMoved(moved)
    }

    /// A node of this cluster's key, and of nobody's roster, knocks again and again until it is let
    /// in.
    package func nodeKnocked(_ node: NodeID, from address: ListenAddress) {
        guard host.nodeRegistry.votersMax > 0, host.nodeRegistry[node] == nil else { return }
        _ = change(.admit(node, address), .guest)
    }

    /// No worker of this node has a range that needs its vote: `system` is told until the roster
    /// says so. Only then the end of this life is the end of the node's membership.
    func tellNodeLeft() {
        guard host.nodeRegistry[address.node]?.standing == .leaves else { return }
        if !change(.left(address.node), .left) { retryLater(.nodeLeft) }
    }

    // MARK: Changes

    func change(_ command: NodeRegistryCommand, _ task: NodeRegistryTask) -> Bool {
        propose(.system, NodeRegistryCommand.key, .nodeRegistry(task)) { command.encode(into: &$0) }
    }

    func nodeRegistryResponded(
        _ task: NodeRegistryTask, _ completion: Completion, _ result: RawSpan
    ) {
        let response: NodeRegistryResponse? =
            completion.status == .done && result.byteCount == 1
            ? NodeRegistryResponse(rawValue: result.unsafeLoad(fromByteOffset: 0, as: UInt8.self))
            : nil
        switch task {
        case .own:
            cluster.endRegistering()
            // What was done comes back as a roster; without an answer it is tried again.
            if response == nil { introduceNode() }
        case .guest: break
        case .admin(let ticket):
            admin.respond(ticket, AdminHandler<Port>.response(to: response, completion.status))
        case .left: if response != .done { retryLater(.nodeLeft) }
        }
    }

}
