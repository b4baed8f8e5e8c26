import Base
import KV
import Policy

/// A change of the roster that this worker has proposed, and who wants to know what came of it.
enum RosterTask {
    /// This node says where it is.
    case own
    /// Somebody at the door, who knocks again if need be.
    case guest
    /// A request of the query door, by its ticket.
    case door(UInt64)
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
    func receiveRoster(_ body: RawSpan, from sender: Place) {
        host.receive(.roster, body, from: sender, now: now)
        if sender.node != place.node {
            return tellLoops(.roster) { $0.append(body) }
        }
        port.rosterChanged(host.roster)
        noteLives()
        followDrain()
        introduceNode()
    }

    /// Every other loop of this node.
    private func tellLoops(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
        for worker in 0..<host.workers {
            let loop = Place(node: place.node, worker: WorkerIndex(UInt16(worker)))
            outbox.send(kind, to: loop, write)
        }
        outbox.send(kind, to: Place(node: place.node, worker: .consensus), write)
    }

    // MARK: Where nodes are

    /// The first worker sees to it that the roster says where this node is.
    func introduceNode() {
        guard place.worker == WorkerIndex(0), !isIntroducing,
            let address = options.founders[place.node],
            host.roster[place.node]?.address != address
        else { return }
        let isFounded = host.roster.votersMax > 0
        isIntroducing = change(
            isFounded
                ? .admit(place.node, address)
                : .found(
                    options.founders.sorted { $0.key < $1.key }.map { ($0.key, $0.value) },
                    votersMax: options.votersMax, copiesMax: options.copiesMax),
            .own)
    }

    /// A link to a node is open: it may not know the others.
    package func tellRoster(to node: NodeID) {
        guard place.worker == WorkerIndex(0), !host.roster.nodes.isEmpty else { return }
        outbox.send(.roster, to: Place(node: node, worker: WorkerIndex(0))) {
            host.roster.encode(into: &$0)
        }
    }

    /// A node has opened a link and says where it listens, or has answered there as a seed: the
    /// roster may be of earlier times, or not be there yet.
    package func nodeGreeted(_ node: NodeID, from address: ListenAddress) {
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
        guard host.roster.votersMax > 0, host.roster[node] == nil else { return }
        _ = change(.admit(node, address), .guest)
    }

    /// No worker of this node has a range that needs its vote: `system` is told until the roster
    /// says so. Only then the end of this life is the end of the node's membership.
    func tellNodeLeft() {
        guard host.roster[place.node]?.standing == .leaves else { return }
        if !change(.left(place.node), .left) { retryLater(.nodeLeft) }
    }

    // MARK: Changes

    func change(_ command: RosterCommand, _ task: RosterTask) -> Bool {
        propose(.system, RosterCommand.key, .roster(task)) { command.encode(into: &$0) }
    }

    func rosterAnswered(_ task: RosterTask, _ completion: Completion, _ result: RawSpan) {
        let answer: RosterAnswer? =
            completion.status == .done && result.byteCount == 1
            ? RosterAnswer(rawValue: result.unsafeLoad(fromByteOffset: 0, as: UInt8.self)) : nil
        switch task {
        case .own:
            isIntroducing = false
            // What was done comes back as a roster; without an answer it is tried again.
            if answer == nil { introduceNode() }
        case .guest: break
        case .door(let ticket): answerDoor(ticket, Self.doorAnswer(answer, completion.status))
        case .left: if answer != .done { retryLater(.nodeLeft) }
        }
    }

    private static func doorAnswer(
        _ answer: RosterAnswer?, _ status: CompletionStatus
    ) -> DoorAnswer {
        switch answer {
        case .done: .done
        case .unknown, .gone: .refused(.notFound)
        case .alive: .refused(.nodeAlive)
        case .dead: .refused(.nodeDead)
        case .last: .refused(.nodeLast)
        case .full, .malformed: .refused(.malformed)
        case nil: .refused(status == .unavailable ? .unavailable : .unknown)
        }
    }

    // MARK: For the query door

    /// The nodes of the cluster as this one knows them; a node alone knows itself.
    var nodeList: [DoorNode] {
        // The disk of a node alone may know of a time when it was not.
        var roster =
            host.isClustered ? host.roster.nodes.filter { $0.value.standing != .gone } : [:]
        if roster.isEmpty {
            var own = Roster.Node()
            own.epoch = epoch
            own.isOver = false
            roster[place.node] = own
        }
        let ranges = client.map.all
        var itself = options.neighbours[place.node] ?? .init()
        itself.clients = UInt32(clamping: nodeLoad.clients)
        return roster.sorted { $0.key < $1.key }.map { node, known in
            DoorNode(
                node: node, address: known.address?.description ?? "", epoch: known.epoch,
                state: known.isOver ? .down : known.isLeaving ? .leaving : .up,
                isAnswering: node == place.node, isDrained: known.isDrained,
                isReachable: isReachable(node),
                rangesLed: UInt32(ranges.count { $0.leader?.node == node }),
                rangesVoted: UInt32(ranges.count { $0.voters.contains(node) }),
                rangesFollowed: UInt32(ranges.count { $0.learners.contains(node) }),
                itself: node == place.node ? itself : options.neighbours[node] ?? .init())
        }
    }

    func changeNode(_ command: RosterCommand, _ ticket: UInt64) {
        guard host.isClustered else { return answerDoor(ticket, .refused(.nodeLast)) }
        if !change(command, .door(ticket)) { answerDoor(ticket, .refused(.busy)) }
    }

    /// What only a dead node has is given up by force alone: it may come back.
    func removeNode(_ node: NodeID, isForced: Bool, _ ticket: UInt64) {
        if host.isClustered, let known = host.roster[node], known.standing != .gone {
            // Not left to the log: it might die on the way there, and be needed.
            guard known.isOver else { return answerDoor(ticket, .refused(.nodeAlive)) }
            if !isForced, isNeeded(node) { return answerDoor(ticket, .refused(.nodeNeeded)) }
        }
        changeNode(.remove(node), ticket)
    }

    /// Whether a range has no majority without a dead node, as far as this one knows.
    private func isNeeded(_ node: NodeID) -> Bool {
        client.map.all.contains { range in
            let living = range.voters.count { host.roster[$0]?.isOver == false }
            return range.voters.contains(node) && 2 * living <= range.voters.count
        }
    }
}
