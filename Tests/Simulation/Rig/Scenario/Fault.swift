import Base

/// One fault or operator action of a scenario. Times are milliseconds since the load began, and
/// nodes are numbered from 0.
struct Fault: Equatable, CustomStringConvertible {
    enum Kind: String, CaseIterable {
        case crash, powerLoss, pause
        /// A crash `amount` ms after the node has begun to transfer its leaderships.
        case shutdown
        /// An orderly stop, which also drains clients and sinks.
        case restart
        /// Two splits of a range, and a crash at the `SplitStep` with the index `amount`.
        case splitCrash
        /// These three recur every `amount` ms.
        case crashLoop, stallingProcess, stallingDisk
        /// Between `nodes` and the others: both ways, from them, to them, or except for one bridge.
        case partition, sendFailure, receiveFailure, bridgedPartition
        /// Each pair of `nodes` is a sender and a receiver.
        case brokenLinks
        /// No node reaches another. The links return one node at a time.
        case totalOutage
        /// `amount` is the latency in ms.
        case slowLinks, slowDisk
        /// After a crash, the node catches up with `amount` bytes a second.
        case thinLink
        case hungDisk, fullDisk
        /// A log keeps `amount` percent of its last segment, which only one other node has.
        case lostTail
        /// The clocks of `nodes` step by `amount` ms: at once, or while all nodes are down.
        case clockJump, blackout
        case rollingRestart, upgrade, replacement, voterChange, roleChange
        /// A majority is lost for good, and the operator recovers the cluster.
        case recovery
        case restore
        /// Splits a range, and moves most leaders to the first of `nodes`.
        case rangeChanges
        /// Moves replicas between the loops of their nodes.
        case homeMoves
        /// Workloads carry out the following ones.
        case destinationOutage, consumerStall, denyCleanMembers
        case editSink, addSinkStream, removeSinkStream, replayLetters, editGroup, denyMember,
            denyTopic,
            changeLogins, quota
        /// For `platform`. Without `importSink`, its sink exists before the load.
        case importSink, changeFilters, pauseSink, replaceSink, platformOutage
        /// `amount` chooses the customer, and whether the destination is down or slow meanwhile.
        case floodSink, replaceCustomer
        /// `TenantOperator` carries these out in `tenant`. `amount` chooses among their variants.
        case changeMount, changeRule, ban, purgeQueue, deleteUser, deleteTenant

        var concernsTenant: Bool {
            [.changeMount, .changeRule, .ban, .purgeQueue, .deleteUser, .deleteTenant].contains(
                self)
        }

        /// The workload that carries it out.
        var workload: WorkloadKind? {
            switch self {
            case .destinationOutage, .editSink, .addSinkStream, .removeSinkStream, .replayLetters:
                .sinks
            case .denyCleanMembers: .sessions
            case .consumerStall, .editGroup, .denyMember: .groups
            case .denyTopic, .changeLogins, .quota: .fleet
            case .importSink, .changeFilters, .pauseSink, .replaceSink, .platformOutage, .floodSink,
                .replaceCustomer:
                .platform
            default: nil
            }
        }

        /// Whether it waits until its workload's operator has finished the previous action.
        var needsOperator: Bool {
            ![.destinationOutage, .consumerStall, .platformOutage, .floodSink, .replaceCustomer]
                .contains(self)
        }

        /// Whether it is a fault of nodes. No other kind may interrupt their service.
        var strikesNodes: Bool {
            workload == nil && !concernsTenant && self != .rangeChanges && self != .homeMoves
        }
    }

    var kind: Kind
    var start = 0
    var length = 0
    var nodes: [Int] = []
    var amount = 0
    /// If set, the fault waits from `start` on, and strikes the next node that reaches this mark.
    var mark: CoverageMark?
    var tenant: WorkloadKind?

    var description: String {
        var text = "\(kind) at=\(start)"
        if length > 0 { text += " for=\(length)" }
        if !nodes.isEmpty { text += " nodes=" + nodes.map(String.init).joined(separator: ",") }
        if amount != 0 { text += " amount=\(amount)" }
        if let tenant { text += " tenant=\(tenant)" }
        return text + (mark.map { " mark=\($0)" } ?? "")
    }

    /// The directions that it blocks in a cluster of `count` nodes.
    func severed(among count: Int) -> Set<Rig.Direction> {
        func ways(to others: some Collection<Int>) -> Set<Rig.Direction> {
            Set(nodes.flatMap { from in others.map { Rig.Direction(from: from, to: $0) } })
        }
        let others = (0..<count).filter { !nodes.contains($0) }
        let outbound = ways(to: others.dropFirst(kind == .bridgedPartition ? 1 : 0))
        switch kind {
        case .partition, .bridgedPartition: return outbound.union(outbound.map(\.reversed))
        case .sendFailure: return outbound
        case .receiveFailure: return Set(outbound.map(\.reversed))
        case .brokenLinks:
            let pairs = stride(from: 1, to: nodes.count, by: 2).map {
                Rig.Direction(from: nodes[$0 - 1], to: nodes[$0])
            }
            return Set(pairs.filter { $0.from != $0.to })
        default: return []
        }
    }
}

extension Fault {
    init?(_ name: String, fields: [String]) {
        guard let kind = Kind(rawValue: name) else { return nil }
        self.kind = kind
        for field in fields {
            let value = String(field.drop { $0 != "=" }.dropFirst())
            switch (field.prefix { $0 != "=" }, Int(value), CoverageMark(rawValue: value)) {
            case ("at", let number?, _) where number >= 0: start = number
            case ("for", let number?, _) where number >= 0: length = number
            case ("amount", let number?, _): amount = number
            case ("nodes", _, _): nodes = value.split(separator: ",").map { Int($0) ?? -1 }
            case ("tenant", _, _) where WorkloadKind(rawValue: value) != nil:
                tenant = WorkloadKind(rawValue: value)
            case ("mark", _, let named?): mark = named
            default: return nil
            }
        }
    }
}
