import Base

/// Moves a replica to another worker of the same node, by way of the state store.
///
/// ```
///   old home                      cluster loop                  new home
///   checkpoint -- request ------> ends its term if leader
///              <- release ------- switches the home -- expect -> queues entries
///   applies the rest, checkpoint, closes the replica
///   closed -> every worker -> closeConfirmed
///              -- handover -----> ------------------ handover -> loads the rows
///                                 <------------------- opened -- applies the queued entries
/// ```
/// Each entry goes to exactly one home, and the new home starts at the index at which the old one
/// stopped. A move writes only ordinary checkpoints and homes are not stored, so a restart after a
/// crash at any step is an ordinary restart.
///
/// A leader never continues its term on another worker. To clients, owners and range maps, a move
/// is therefore a change of leader. The old home rejects proposals and queries, which are retried,
/// and forwards other messages.
extension RangeHost {
    /// Starts moving a replica, leader or not, to another worker of this node. Returns false if
    /// this host cannot start that now. An accepted move is still dropped if a snapshot, a recovery
    /// or a shutdown gets in its way; the replica then stays here.
    ///
    /// The `system` range never moves, because its lease requests are the node's heartbeats.
    /// Nothing moves on a node without a state store.
    package func moveHome(_ range: RangeID, to target: WorkerIndex) -> Bool {
        guard Int(target.rawValue) < workers, target != address.worker, range.store != .system,
            consensus != nil, makeMachine != nil, checkpointer.canBeginDeparture, mayMoveHomes,
            let replica = replicaByID[range], !replica.opensWhenStored, !isChanging(range)
        else { return false }
        checkpointer.moves.beginDeparture(of: range, to: target, index: replica.logIndex)
        // Most changes are written while the replica still runs, which shortens its pause.
        if replica.isChanged { requestCheckpoint() } else { requestMoveIfPrepared() }
        return true
    }

    /// Whether a replica is moving from or to this worker.
    package var isMovingHome: Bool { checkpointer.moves.isActive }

    package var homeMovePhases: [HomeMovePhase] { checkpointer.moves.phases }

    /// False on a leaving node, whose workers each report only once that they have no voter left.
    private var mayMoveHomes: Bool { nodeRegistry[address.node]?.isLeaving != true }

    func receiveHomeMove(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        guard sender.node == address.node else { throw ByteShortage() }
        let message = try HomeMoveMessage(body)
        switch message.step {
        case .refused: checkpointer.moves.cancelDeparture()
        case .expect: checkpointer.moves.beginArrival(of: message.range)
        case .release:
            guard let replica = replicaByID[message.range] else { throw ByteShortage() }
            // Queue it after the range's last entries.
            enqueue(.replacement, from: sender, replica) {
                $0.append(MessageKind.homeMove.rawValue)
            }
        case .closed: message.next(.closeConfirmed).send(to: sender, sendBuffer)
        case .closeConfirmed: handOverIfConfirmed(message)
        case .handover: try receiveHandover(message)
        case .request, .opened: throw ByteShortage()
        }
    }

    // MARK: The old home

    /// Asks consensus for the move once its first checkpoint is done.
    func requestMoveIfPrepared() {
        guard let departure = checkpointer.moves.departure,
            case .preparing(let index) = departure.step
        else { return }
        guard let replica = replicaByID[departure.range], let consensus, mayMoveHomes else {
            return checkpointer.moves.cancelDeparture()
        }
        guard replica.coveredIndex >= index else { return }
        checkpointer.moves.recordRequest()
        var request = HomeMoveMessage(.request, range: departure.range, target: departure.target)
        let size = replica.machine.size
        request.isSmall =
            size.keys <= HomeLimits.smallKeysMax && size.bytes <= HomeLimits.smallBytesMax
        request.send(to: consensus, sendBuffer)
    }

    /// Closes the departing replica, whose whole state is in the store.
    ///
    /// The new home must not start before every worker has processed the old replica's mail. A late
    /// route patch, lease, push or map update could otherwise overwrite a newer one.
    func closeDeparting(_ replica: RangeReplica) {
        guard let departure = checkpointer.moves.departure else { return }
        checkpointer.moves.recordClose(of: replica, workers: workers)
        replica.machine.releaseUsage()
        if usesReadLeases(replica) { voidLease(replica) }
        detach(replica)
        let closed = HomeMoveMessage(.closed, range: departure.range, target: departure.target)
        for worker in 0..<workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            closed.send(to: loop, sendBuffer)
        }
    }

    private func handOverIfConfirmed(_ confirmation: HomeMoveMessage) {
        guard let handover = checkpointer.moves.recordConfirmation(), let consensus else { return }
        var message = confirmation.next(.handover)
        message.handover = handover
        // It goes through the cluster loop so that it cannot overtake `expect`.
        message.send(to: consensus, sendBuffer)
    }

    // MARK: The new home

    /// Queues an item from consensus if its range is arriving. Returns false otherwise.
    func holdForArrival(
        _ kind: EntryKind, of range: RangeID, from sender: WorkerAddress,
        _ write: (inout ByteWriter) -> Void
    ) -> Bool {
        guard let arrival = checkpointer.moves.arrival(of: range) else { return false }
        arrival.queue.append(kind, from: sender, write)
        return true
    }

    private func receiveHandover(_ message: HomeMoveMessage) throws(ByteShortage) {
        let bytes = message.handover
        let handover = try ReplicaHandover(bytes.span.bytes)
        guard let arrival = checkpointer.moves.arrival(of: message.range) else {
            throw ByteShortage()
        }
        guard let machine = makeMachine?(handover.state.descriptor) else {
            invariantFailed("\(message.range) has moved to a worker that cannot create machines")
        }
        arrival.handover = handover
        checkpointer.addArrival(of: handover.state, into: machine)
    }

    /// Starts a replica that has been loaded. Its Raft group has been running all the time.
    func openArrived(_ replica: RangeReplica) {
        let range = replica.descriptor.id
        checkpointer.moves.finishArrival(of: replica)
        take(replica)
        replica.machine.rangeChanged(replica.descriptor)
        replica.nextDue = replica.machine.nextDue
        announce([replica.descriptor])
        if usesReadLeases(replica) { leasesDue = .zero }
        activate(replica)
        metrics.homeMoves += 1
        guard let consensus else { return }
        HomeMoveMessage(.opened, range: range, target: address.worker)
            .send(to: consensus, sendBuffer)
    }
}
