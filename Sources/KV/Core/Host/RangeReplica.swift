import Base

/// One range as this worker has it: the machine, its lanes, and what is under way.
///
/// Owned by a `RangeHost`. Replicated: descriptor's boundaries, lanes, indexes, time, machine.
/// Volatile: everything else; a new leader starts without it.
final class RangeReplica {
    var descriptor: RangeDescriptor
    let machine: any RangeMachine
    /// Counts the replicas that its worker has ever had.
    var number: UInt32 = 0
    let engine: any Engine
    var lanes: LaneTable
    /// Number of the last applied item.
    var appliedIndex: UInt64
    /// Index and term of the last applied entry of the log; 0 without one.
    var logIndex: UInt64 = 0
    var logTerm: UInt64 = 0
    var history = TermHistory()
    /// Who replicates the range, as consensus counts them.
    var members: GroupMembers
    /// A snapshot that took the place of this replica contains everything up to here.
    var installedIndex: UInt64 = 0
    /// It is about to be replaced or to go: nothing is applied, or written to disk.
    var isFrozen = false
    /// What `logIndex` was at the last checkpoint.
    var coveredIndex: UInt64 = 0
    /// The state store knows of the range: false behind a cut, until the next checkpoint.
    var isStored = true
    /// A recovery has created it, and consensus has not been told yet.
    var opensWhenStored = false
    /// Whether this replica leads its range: only then is anybody answered.
    var isLeading = true
    /// The node that leads, as far as consensus knows.
    var leaderNode: NodeID?
    /// The entry that this turn will propose; empty outside a turn.
    var draft = ByteWriter(capacity: 0)
    /// The range's time: the largest leader's time in the log so far.
    var time: WallTime
    var clock = RangeClock()
    var queue = HostQueue()
    /// In the host's list of replicas with something to do.
    var isActive = false
    /// What the machine said after the last call of it.
    var nextDue = WallTime.distantFuture
    /// A `due` entry is on its way through the log.
    var isDueProposed = false
    /// Every number up to this one is released.
    var releasedThrough: UInt64 = 0
    /// Answers that wait for a release. At most `RangeLimits.heldResponsesMax`.
    var held: [HeldResponse] = []
    /// Reads that the machine asked for, answered in a later turn.
    var reads: [(token: UInt64, keys: [[UInt8]])] = []

    /// Questions of this turn.
    var newQueries: [WaitingQueries.Item] = []
    /// Questions that wait for a permit, by its number: rising.
    var waitingQueries: [WaitingQueries] = []
    /// Number of the last request for a permit.
    var lastRead: UInt64 = 0

    /// This replica's permission to answer questions beside the leader; see `RangeHost+Leases`.
    var lease = HeldLease()
    /// Entries that not every worker of this node has heard of: what each waits for.
    var unheard: [(index: UInt64, hold: UInt64)] = []
    /// Of a leader: who else answers questions.
    var granted = GrantedLeases()
    /// Of a new leader, until it knows every owner of a client id; see `RangeHost+Liveness`.
    var ownerResync: OwnerResync?
    /// The newest message of each author among those that keep their order
    /// (`MessageKind.isOrderedOnce`). At most `RangeLimits.authorsMax`.
    var newest: [WorkerAddress: MachineMessage.Serial] = [:]
    /// What consensus was told last of who is to replicate the range, while this replica led.
    var lastRequest: ReconfigureRequest?
    /// When a report next says what tenants hold; see `RangeHost+Reports`.
    var holdingsDue = Instant.zero
    /// Requests of this turn.
    var newLeases: [LeaseRequest] = []

    struct HeldResponse {
        /// Goes out when the release reaches this number,
        var until: UInt64
        /// and when the entry is in force at every node that answers questions.
        var index: UInt64
        var since: Instant
        var envelope: CommandEnvelope
        var address: WorkerAddress
    }

    init(
        descriptor: RangeDescriptor, machine: any RangeMachine, engine: any Engine,
        lanes: LaneTable = LaneTable(), appliedIndex: UInt64 = 0, time: WallTime = .zero
    ) {
        self.descriptor = descriptor
        members = GroupMembers(voters: descriptor.voters, learners: descriptor.learners)
        self.machine = machine
        self.engine = engine
        self.lanes = lanes
        self.appliedIndex = appliedIndex
        self.time = time
    }

    var position: ApplyPosition {
        ApplyPosition(
            index: appliedIndex, time: time,
            // What is known of leaders differs between replicas; the log's terms do not.
            term: logTerm > 0 ? logTerm : descriptor.leaderTerm, isLeader: isLeading)
    }

    /// `nextDue` by the host's clock.
    var due: WallTime { clock.hostTime(at: nextDue) }

    var covered: CoveredEntries {
        CoveredEntries(range: descriptor.id, index: logIndex, term: logTerm)
    }

    /// The state store lacks something: all of a range that was just cut off.
    var isChanged: Bool { logIndex > coveredIndex }

    var hasWork: Bool { !queue.isEmpty || !reads.isEmpty }

    /// Whether a newer message of its author came before this one, by another way.
    func isOvertaken(_ message: MachineMessage, by author: WorkerAddress) -> Bool {
        if let newest = newest[author], message.serial < newest { return true }
        if newest.count == RangeLimits.authorsMax { newest = [:] }
        newest[author] = message.serial
        return false
    }

    /// Keeps an answer back. One that is kept already goes to where the last repeat came from, and
    /// waits for no more than before.
    func hold(
        _ envelope: CommandEnvelope, until: UInt64, index: UInt64, for address: WorkerAddress,
        now: Instant
    ) {
        let known = held.firstIndex {
            $0.envelope.number == envelope.number && $0.envelope.lane == envelope.lane
        }
        if let known {
            held[known].envelope = envelope
            held[known].address = address
        } else if held.count < RangeLimits.heldResponsesMax {
            held.append(
                HeldResponse(
                    until: until, index: index, since: now, envelope: envelope, address: address))
        }
    }
}

/// The open questions of a host, by ticket.
///
/// ```
///  ticket: generation u32 | slot u32
/// ```
/// At most `RangeLimits.openQueriesMax`.
struct TicketTable {
    struct Ticket {
        var query: Query
        var address: WorkerAddress
    }

    private var slots: [Ticket?] = []
    private var generations: [UInt32] = []
    private var free: [Int] = []

    var isFull: Bool {
        free.isEmpty && slots.count >= RangeLimits.openQueriesMax
    }

    mutating func insert(_ query: Query, from address: WorkerAddress) -> QueryTicket {
        let slot: Int
        if let reused = free.popLast() {
            slot = reused
            slots[slot] = Ticket(query: query, address: address)
        } else {
            slot = slots.count
            slots.append(Ticket(query: query, address: address))
            generations.append(0)
        }
        return QueryTicket(UInt64(generations[slot]) << 32 | UInt64(slot))
    }

    /// Every open question to a range.
    mutating func removeAll(of range: RangeID) -> [Ticket] {
        slots.indices.compactMap { slot in
            guard slots[slot]?.query.range == range else { return nil }
            return remove(QueryTicket(UInt64(generations[slot]) << 32 | UInt64(slot)))
        }
    }

    /// The question, once; nil for a ticket that was answered before.
    mutating func remove(_ ticket: QueryTicket) -> Ticket? {
        let slot = Int(ticket.rawValue & 0xFFFF_FFFF)
        guard slot < slots.count, generations[slot] == UInt32(ticket.rawValue >> 32),
            let open = slots[slot]
        else { return nil }
        slots[slot] = nil
        generations[slot] &+= 1
        free.append(slot)
        return open
    }
}
