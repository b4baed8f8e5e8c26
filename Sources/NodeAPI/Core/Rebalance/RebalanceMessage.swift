import Base

/// The mail of a rebalance (`MessageKind.rebalance`). Each tick repeats the whole exchange with
/// totals, so a lost or repeated message does no harm.
///
/// ```
///   coordinator --run--> first worker of each node --order--> each worker of that node
///   coordinator <--nodeReport-- first worker <--workerReport--
/// ```
package enum RebalanceMessage {
    case run(RebalanceRun)
    case nodeReport(ShedReport)
    case order(ShedOrder)
    case workerReport(ShedReport)

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .run(let run):
            writer.append(1)
            run.encode(into: &writer)
        case .nodeReport(let report):
            writer.append(2)
            report.encode(into: &writer)
        case .order(let order):
            writer.append(3)
            order.encode(into: &writer)
        case .workerReport(let report):
            writer.append(4)
            report.encode(into: &writer)
        }
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        switch try reader.readUInt8(bytes) {
        case 1: self = .run(try RebalanceRun(bytes, &reader))
        case 2: self = .nodeReport(try ShedReport(bytes, &reader))
        case 3: self = .order(try ShedOrder(bytes, &reader))
        case 4: self = .workerReport(try ShedReport(bytes, &reader))
        default: throw ByteShortage()
        }
    }
}

/// Tells a worker how many clients it may have disconnected in a round so far.
package struct ShedOrder {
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
}

/// The clients of a worker, or of a whole node, in one round.
package struct ShedReport {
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
}

extension ShedOrder {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: round.run)
        writer.append(counts: [round.number] + granted + [targets.addresses.count])
        for (address, room) in zip(targets.addresses, targets.rooms) {
            writer.append(text: address)
            writer.append(counts: [room])
        }
    }

    fileprivate init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        round.run = try reader.readUInt64(bytes)
        round.number = try reader.count32(bytes)
        for rank in granted.indices { granted[rank] = try reader.count32(bytes) }
        for _ in 0..<(try reader.count32(bytes)) {
            targets.add(try reader.text(bytes), room: try reader.count32(bytes))
        }
    }
}

extension ShedReport {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: round.run)
        writer.append(
            counts: [round.number, clients, handled, skipped, atRisk, capacity] + movable)
        writer.append(text: address)
        for flag in [isCounted, isServing, isOverloaded] { writer.append(flag: flag) }
    }

    fileprivate init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        round.run = try reader.readUInt64(bytes)
        round.number = try reader.count32(bytes)
        clients = try reader.count32(bytes)
        handled = try reader.count32(bytes)
        skipped = try reader.count32(bytes)
        atRisk = try reader.count32(bytes)
        capacity = try reader.count32(bytes)
        for rank in movable.indices { movable[rank] = try reader.count32(bytes) }
        address = try reader.text(bytes)
        isCounted = try reader.flag(bytes)
        isServing = try reader.flag(bytes)
        isOverloaded = try reader.flag(bytes)
    }
}

extension ByteWriter {
    /// Appends a u32 for each number. Sums of such numbers cannot overflow.
    mutating func append(counts: [Int]) {
        for count in counts { append(bigEndian: UInt32(clamping: count)) }
    }
}

extension ByteReader {
    mutating func count32(_ bytes: RawSpan) throws(ByteShortage) -> Int {
        Int(try readUInt32(bytes))
    }
}
