import Base
import MQTT
import RangeAPI

/// Moves a resumed session to the mount point of its new connection, so that a client that relies
/// on Session Present keeps its subscriptions. From `ClusterVersion.movesMountPoints` on.
///
/// ```
///   attach: filters change, intents are stored ──> home worker changes routes ──> completeIntents
///      └──> the owner asks for `SessionSummary.isMoving` until that is false ──> CONNACK
/// ```
/// The prefix, the filters and the intents change in one commit. If the connection or a node fails
/// afterwards, the leader repeats the intents, and the next connection waits for them too.
extension InboxMachine {
    /// Empty if the session has none, and nil if it has no record of it.
    func mountPoint(of index: Int32) -> [UInt8]? {
        if let long = sessions[index].pointee.extras?.mount?.longPrefix, !long.isEmpty {
            return long
        }
        let login = sessions[index].pointee.bytes.login
        return login.isEmpty ? nil : [UInt8](StoredLogin(login).mountPoint)
    }

    /// Whether some routes of a move have yet to change.
    func isMoving(_ index: Int32) -> Bool {
        sessions[index].pointee.extras?.intents.all().contains { $0.carrier == .move } == true
    }

    /// False for nearly all sessions that have nothing to do with mount points.
    @inline(__always)
    func mayMove(_ index: Int32, _ command: AttachCommand) -> Bool {
        let session = sessions[index]
        return command.login.first == StoredLogin.marker
            || session.pointee.bytes.login.first == StoredLogin.marker
            || session.pointee.extras.map { $0.mount != nil || !$0.intents.isEmpty } == true
    }

    /// Call it for a resumed session, while that has the user and the login of its last connection.
    /// Returns false, and changes nothing, if earlier moves have left too many intents.
    @inline(never)
    func move(
        _ index: Int32, to command: AttachCommand, _ result: inout AttachResult,
        _ output: MachineOutput
    ) -> Bool {
        guard version.movesMountPoints else { return true }
        let move = FilterMove(
            old: mountPoint(of: index), new: command.mountPoint,
            hadOtherMountPoint: StoredLogin(sessions[index].pointee.bytes.login).hadOtherMountPoint)
        guard !move.changesPrefix || sessions[index].pointee.hasRoomForIntent else { return false }
        if move.changesPrefix, belongs(index, to: command.principal) {
            // The replays of lost nodes must be known under their old filters.
            let unfinished = resumeUnfinishedReplays(of: index, output)
            moveSubscriptions(of: index, move, output)
            restart(unfinished, of: index, move, output)
            moveStreamReplays(of: index, move, output)
            forgetFingerprints(of: index, output)
        }
        let contested = move.changesPrefix ? contestedPacketIDs(index) : []
        reviewSetAside(index, countsAgain: move.changesPrefix, output)
        if move.changesPrefix || move.hadOtherMountPoint {
            setMovedAt(move.new.isEmpty ? 0 : sessions[index].pointee.nextSequence, index, output)
        } else if backlog(index).messages == 0, !isMoving(index) {
            setMovedAt(0, index, output)
        }
        if command.login.count <= SessionBytes.loginBytesMax { setLongPrefix([], index, output) }
        let outcome = MoveResult(
            awaitsRoutes: isMoving(index),
            formerGroups: move.new.isEmpty ? [] : formerOrderedGroups(of: index),
            contestedPacketIDs: contested)
        let hasSetAside = sessions[index].pointee.extras?.mount?.setAside.runs.isEmpty == false
        if outcome != .blank || hasSetAside { result.move = outcome }
        trim(index)
        return true
    }

    /// Call it when a route of a move has changed. Until then, the old route has queued messages.
    @inline(never)
    func recordMovedRoute(_ index: Int32, _ output: MachineOutput) {
        guard sessions[index].pointee.extras?.mount?.movedAt ?? 0 != 0 else { return }
        setMovedAt(sessions[index].pointee.nextSequence, index, output)
    }

    /// Another user's filters never move. An import may not know the user of a session.
    private func belongs(_ index: Int32, to user: [UInt8]) -> Bool {
        let session = sessions[index]
        return session.pointee.bytes.principal.elementsEqual(user)
            || session.pointee.bytes.principal.isEmpty && session.pointee.ownerEpoch == 0
    }

    private func moveSubscriptions(of index: Int32, _ move: FilterMove, _ output: MachineOutput) {
        let before = subscriptionPage(index, skip: 0, bytesMax: .max).subscriptions
        let after = move.applied(to: before)
        adoptOpenIntents(of: index, output)
        for subscription in after {
            let old = sessions[index].pointee.bytes.subscription(subscription.filter)
            guard old != subscription else { continue }
            putSubscription(index, subscription, isNew: old == nil, output)
            guard keptRoute(for: subscription.filter, of: index) == nil else { continue }
            _ = addIntent(index, isAddition: true, subscription, carrier: .move, output)
        }
        let kept = Set(after.map { ByteKey($0.filter) })
        for var old in before where !kept.contains(ByteKey(old.filter)) {
            deleteSubscription(index, old.filter, output)
            rememberGroup(of: old.filter, index, output)
            // The client has not unsubscribed, and may return, so the group must keep its backlog.
            if TopicPrefix(of: old.filter)?.isShared == true {
                old.options |= StoredSubscription.movedMark
            }
            _ = addIntent(index, isAddition: false, old, carrier: .move, output)
        }
        emitIntents(index, from: 0, output)
    }

    /// A change that an earlier connection has left open may reach dist after the move's change of
    /// the same route. As a part of the move, it is checked when it is completed.
    private func adoptOpenIntents(of index: Int32, _ output: MachineOutput) {
        for intent in sessions[index].pointee.extras?.intents.all() ?? []
        where intent.incarnation == sessions[index].pointee.incarnation && intent.carrier != .move {
            reassign(intent, to: .move, of: index, output)
        }
    }

    /// The position of a replay of retained messages means nothing under another prefix.
    private func restart(
        _ unfinished: [UnfinishedReplay], of index: Int32, _ move: FilterMove,
        _ output: MachineOutput
    ) {
        var replays: [UnfinishedReplay] = []
        var room = UnfinishedReplay.bytesMax
        for old in unfinished {
            let filter = move.moved(StoredSubscription(filter: old.filter, options: 0))?.filter
            let subscription = filter.flatMap { sessions[index].pointee.bytes.subscription($0) }
            let new = subscription.map(UnfinishedReplay.init(startOf:)) ?? old
            guard new.byteCount <= room, !replays.contains(where: { $0.filter == new.filter })
            else { continue }
            room -= new.byteCount
            replays.append(new)
        }
        setUnfinished(replays, of: index, output)
    }

    /// If a replay lands on the filter of one that stays, that one keeps its position.
    private func moveStreamReplays(of index: Int32, _ move: FilterMove, _ output: MachineOutput) {
        var targets: [StoredReplay] = []
        for replay in sessions[index].pointee.extras?.replays ?? [] {
            guard let moved = move.moved(replay) else { continue }
            setReplay(nil, of: index, replay.subscription.filter, output)
            targets.append(moved)
        }
        // `$stream/NAME` and `$stream/NAME/#` land on one filter, and replicas must pick the same.
        targets.sort { $0.encoded.lexicographicallyPrecedes($1.encoded) }
        for replay in targets {
            let filter = replay.subscription.filter
            guard !extras(index).replays.contains(where: { $0.subscription.filter == filter })
            else { continue }
            setReplay(replay, of: index, filter, output)
        }
    }

    /// A fingerprint covers the full topic. The repeat of a QoS 2 message would otherwise count as
    /// a new message, and be published again under the new prefix.
    private func forgetFingerprints(of index: Int32, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        for position in extras.inbound.indices
        where extras.inbound[position].fingerprint != .unknown {
            extras.inbound[position].fingerprint = .unknown
            putInbound(index, extras.inbound[position], output)
        }
    }

    /// The newest ones that fit into a result. None if no message is queued.
    private func formerOrderedGroups(of index: Int32) -> [[UInt8]] {
        guard backlog(index).messages > 0 else { return [] }
        var room = MoveResult.groupBytesMax
        let all = sessions[index].pointee.extras?.formerGroups ?? []
        return all.reversed().filter { InboxKeys.isOrderedGroup($0) }.prefix {
            room -= $0.count + MemoryLayout<UInt16>.size
            return room >= 0
        }
    }

    // MARK: Rows

    /// Keeps the prefix of a login that `SessionBytes` cannot hold, so that it can move later.
    @inline(never)
    func keepLongPrefix(of command: AttachCommand, _ index: Int32, _ output: MachineOutput) {
        guard version.movesMountPoints, sessions[index].pointee.kind == .stored else { return }
        setLongPrefix(command.mountPoint, index, output)
    }

    private func setLongPrefix(_ prefix: [UInt8], _ index: Int32, _ output: MachineOutput) {
        guard prefix != sessions[index].pointee.extras?.mount?.longPrefix ?? [] else { return }
        mount(index).longPrefix = prefix
        putMount(index, output)
    }

    private func setMovedAt(_ sequence: UInt64, _ index: Int32, _ output: MachineOutput) {
        guard sequence != sessions[index].pointee.extras?.mount?.movedAt ?? 0 else { return }
        mount(index).movedAt = sequence
        putMount(index, output)
    }

    private func putMount(_ index: Int32, _ output: MachineOutput) {
        let mount = mount(index)
        freeMountIfEmpty(index)
        beginKey(index, .mountPoint)
        guard mount.hasRow else { return delete(output) }
        beginValue()
        mount.encode(into: &value)
        put(output)
    }

    /// Call it when the session ends, while it has its queue.
    @inline(never)
    func removeMount(_ index: Int32, _ output: MachineOutput) {
        endSetAside(index, output)
        setLongPrefix([], index, output)
        setMovedAt(0, index, output)
    }

    /// Returns the mount state of a record, creating it if needed.
    func mount(_ index: Int32) -> SessionMount {
        if let mount = extras(index).mount { return mount }
        let mount = SessionMount()
        extras(index).mount = mount
        return mount
    }

    func freeMountIfEmpty(_ index: Int32) {
        guard let extras = sessions[index].pointee.extras, extras.mount?.isEmpty == true else {
            return
        }
        extras.mount = nil
    }
}

extension AttachCommand {
    /// Empty if the connection has none.
    fileprivate var mountPoint: [UInt8] {
        login.withUnsafeBytes { [UInt8](StoredLogin($0).mountPoint) }
    }
}
