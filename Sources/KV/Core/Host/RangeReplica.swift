import Base

/// One range on its home worker: the machine, its lanes and its pending work.
///
/// Owned by a `RangeHost`. The descriptor's boundaries, the lanes, the indexes, the time and the
/// machine are replicated. Everything else is volatile, and a new leader starts without it.
final class RangeReplica {
    var descriptor: RangeDescriptor
    let machine: any RangeMachine
    /// A serial number, unique among all replicas that the worker has ever hosted.
    var number: UInt32 = 0
    let engine: any Engine
    var lanes: LaneTable
    /// Number of the last applied item.
    var appliedIndex: UInt64
    /// Index and term of the last applied entry of the log; 0 without one.
    var logIndex: UInt64 = 0
    var logTerm: UInt64 = 0
    /// How many entries up to `logIndex` are known to have written no row, like those with which a
    /// leader begins its term. Every change of a route writes one.
    var emptyEntries: UInt64 = 0
    var history = TermHistory()
    /// The members of the range's Raft group.
    var members: GroupMembers
    /// The last index contained in the snapshot that this replica was loaded from.
    var installedIndex: UInt64 = 0
    /// Set while the replica is about to be replaced or removed. Nothing is applied or checkpointed
    /// then.
    var isFrozen = false
    /// What `logIndex` was at the last checkpoint.
    var coveredIndex: UInt64 = 0
    /// Whether the state store has a record of the range. False after a split, until the next
    /// checkpoint.
    var isStored = true
    /// Set if a recovery created the replica and consensus has not been told yet.
    var opensWhenStored = false
    /// Whether this replica is the leader. Only the leader sends responses.
    var isLeading = true
    /// The node that leads, as far as consensus knows.
    var leaderNode: NodeID? { knownLeader.node }
    var knownLeader = KnownLeader()
    /// The entry that will be proposed next.
    var draft: EntryDraft
    /// The range time: the largest leader timestamp in the log so far.
    var time: WallTime
    /// The highest cluster version in the log so far. Replicated.
    var version = ClusterVersion.legacy
    var clock = RangeClock()
    var queue = HostQueue()
    /// Whether the replica is in the host's list of replicas with pending work.
    var isActive = false
    /// The machine's `nextDue` after the last call to it.
    var nextDue = WallTime.distantFuture
    /// Whether a `due` entry has been proposed and not yet applied.
    var isDueProposed = false
    /// Responses that are waiting to be released. At most `RangeLimits.heldResponsesMax`.
    var held: [HeldResponse] = []
    /// Reads that the machine has requested. They complete in a later turn.
    var reads: [MachineRead] = []

    var queries = DeferredQueries()
    /// The replica's load, and what else the balancer knows about it.
    var balance = ReplicaBalance()

    /// This replica's read lease, which lets it serve queries without being leader; see
    /// `RangeHost+Leases`.
    var lease = HeldLease()
    /// The read leases granted to other nodes. Set on the leader only.
    var granted = GrantedLeases()
    /// Set on a new leader until it knows the owner of every client ID; see `OwnerResync`.
    var ownerResync: OwnerResync?
    /// The serial of the newest ordered message (`MessageKind.isOrderedOnce`) from each sender. At
    /// most `RangeLimits.authorsMax`.
    var newest: [WorkerAddress: MachineMessage.Serial] = [:]
    /// The replica set last requested from consensus during this replica's leadership.
    var lastRequest: ReconfigureRequest?
    /// When a report should next include the tenants' usage; see `RangeHost+Reports`.
    var holdingsDue = Instant.zero
    /// The lease requests received in this turn.
    var newLeases: [LeaseRequest] = []

    struct HeldResponse {
        /// The entry at this index must be visible on every node that holds a read lease.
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
        draft = EntryDraft(machine)
        self.engine = engine
        self.lanes = lanes
        self.appliedIndex = appliedIndex
        self.time = time
    }

    var position: ApplyPosition {
        ApplyPosition(
            index: appliedIndex, time: time, version: version,
            // Use the log's term, which is the same on all replicas. The known leader term may
            // differ between them.
            term: logTerm > 0 ? logTerm : descriptor.leaderTerm, isLeader: isLeading)
    }

    /// `nextDue` by the host's clock.
    var due: WallTime { clock.hostTime(at: nextDue) }

    var covered: CoveredEntries {
        CoveredEntries(range: descriptor.id, index: logIndex, term: logTerm)
    }

    /// Whether the state store is behind this replica. Always true for a range that was just split
    /// off.
    var isChanged: Bool { logIndex > coveredIndex }

    var hasWork: Bool { !queue.isEmpty || !reads.isEmpty }

    /// Returns what must be logged of a large batch. That is nothing while an earlier copy is being
    /// committed, and only the envelope once a copy has been applied.
    func deduplicate(_ item: HostItem) -> HostItem? {
        let bytes = RawSpan(_unsafeBytes: queue.bytes)
        var reader = ByteReader(offset: Int(item.payload.offset), end: item.payload.end)
        guard let envelope = try? CommandEnvelope(bytes, reader: &reader) else { return item }
        guard envelope.number < lanes.next(of: envelope.lane) else {
            return draft.open.insert(envelope, term: descriptor.leaderTerm) ? item : nil
        }
        var item = item
        queue.removeCommands(of: &item)
        return item
    }

    /// Whether a newer message from the same sender has already arrived by another path. If not,
    /// records this message as the newest.
    func isOvertaken(_ message: MachineMessage, by author: WorkerAddress) -> Bool {
        if let newest = newest[author], message.serial < newest { return true }
        if newest.count == RangeLimits.authorsMax { newest = [:] }
        newest[author] = message.serial
        return false
    }

    /// Holds a response. If it is already held, it is redirected to the sender of the latest retry
    /// and keeps its original release condition.
    func hold(
        _ envelope: CommandEnvelope, index: UInt64, for address: WorkerAddress,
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
                    index: index, since: now, envelope: envelope, address: address))
        }
    }
}

/// The pending queries of a host, by ticket.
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

    /// Removes and returns all pending queries to a range.
    mutating func removeAll(of range: RangeID) -> [Ticket] {
        slots.indices.compactMap { slot in
            guard slots[slot]?.query.range == range else { return nil }
            return remove(QueryTicket(UInt64(generations[slot]) << 32 | UInt64(slot)))
        }
    }

    /// Removes and returns a query. Returns nil if the ticket has already been used.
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
