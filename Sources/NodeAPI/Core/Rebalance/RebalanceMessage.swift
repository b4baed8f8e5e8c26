import Base

/// The mail of a rebalance (`MessageKind.rebalance`). Each tick repeats the whole exchange with
/// totals, so a lost or repeated message does no harm.
///
/// ```
///   coordinator --run--> first worker of each node --order--> each worker of that node
///   coordinator <--nodeReport-- first worker <--workerReport--
/// ```
package enum RebalanceMessage: WireMessage {
    case run(RebalanceRun)
    case nodeReport(ShedReport)
    case order(ShedOrder)
    case workerReport(ShedReport)

    private enum Kind: UInt8, WireValue { case run = 1, nodeReport, order, workerReport }

    package func write(to wire: inout Wire) {
        switch self {
        case .run(let run): wire.put(Kind.run, run)
        case .nodeReport(let report): wire.put(Kind.nodeReport, report)
        case .order(let order): wire.put(Kind.order, order)
        case .workerReport(let report): wire.put(Kind.workerReport, report)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .run: .run(wire.read())
        case .nodeReport: .nodeReport(wire.read())
        case .order: .order(wire.read())
        case .workerReport: .workerReport(wire.read())
        }
    }
}

/// Tells a worker how many clients it may have disconnected in a round so far.
package struct ShedOrder: WireRecord {
    package var round = RebalanceRound()
    /// By `MoveRank`.
    package var granted = MoveRank.zeros
    package var targets = RedirectTargets()

    package init(
        round: RebalanceRound = RebalanceRound(), granted: [Int] = MoveRank.zeros,
        targets: RedirectTargets = RedirectTargets()
    ) {
        self.round = round
        self.granted = granted
        self.targets = targets
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&round.run)
        wire.number(&round.number, .u32)
        for rank in granted.indices { wire.number(&granted[rank], .u32) }
        var pairs = zip(targets.addresses, targets.rooms).map { (address: $0, room: $1) }
        wire.list(&pairs, .u32, blank: ("", 0)) { wire, pair in
            wire.field(&pair.address)
            wire.number(&pair.room, .u32)
        }
        for (address, room) in pairs where wire.isReading { targets.add(address, room: room) }
    }
}

/// The clients of a worker, or of a whole node, in one round.
package struct ShedReport: WireRecord {
    package var round = RebalanceRound()
    package var clients = 0
    /// By `MoveRank`, at the start of the round. Valid once `isCounted`.
    package var movable = MoveRank.zeros
    /// The grants that are used up, including the `skipped` ones, for which no client was found.
    package var handled = 0
    package var skipped = 0
    package var atRisk = 0
    /// The node's limit of clients, and its `cluster.clientAddress`.
    package var capacity = 0
    package var address = ""
    package var isCounted = false
    /// Whether a client could resume its session here.
    package var isServing = false
    package var isOverloaded = false

    package init(
        round: RebalanceRound = RebalanceRound(), clients: Int = 0, movable: [Int] = MoveRank.zeros,
        handled: Int = 0, skipped: Int = 0, atRisk: Int = 0, capacity: Int = 0,
        address: String = "", isCounted: Bool = false, isServing: Bool = false,
        isOverloaded: Bool = false
    ) {
        self.round = round
        self.clients = clients
        self.movable = movable
        self.handled = handled
        self.skipped = skipped
        self.atRisk = atRisk
        self.capacity = capacity
        self.address = address
        self.isCounted = isCounted
        self.isServing = isServing
        self.isOverloaded = isOverloaded
    }

    package mutating func add(_ other: ShedReport) {
        clients += other.clients
        movable = zip(movable, other.movable).map { $0 + $1 }
        handled += other.handled
        skipped += other.skipped
        atRisk += other.atRisk
        isCounted = isCounted && other.isCounted
        isServing = isServing && other.isServing
        isOverloaded = isOverloaded || other.isOverloaded
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&round.run)
        wire.number(&round.number, .u32)
        wire.number(&clients, .u32)
        wire.number(&handled, .u32)
        wire.number(&skipped, .u32)
        wire.number(&atRisk, .u32)
        wire.number(&capacity, .u32)
        for rank in movable.indices { wire.number(&movable[rank], .u32) }
        wire.field(&address)
        wire.field(&isCounted)
        wire.field(&isServing)
        wire.field(&isOverloaded)
    }
}
