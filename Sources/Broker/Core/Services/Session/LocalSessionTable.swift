import Base
import Policy

/// The connections of one worker, each with its session.
///
/// Owned by the worker. A session keeps its address until it is removed. A cell is reused after
/// that, so a stored reference carries a generation (`SessionRef`). No session has generation 0.
/// Bounded by `WorkerLimits.connectionsMax`.
struct LocalSessionTable: ~Copyable {
    private var slab = Slab<Session>()
    /// The generation of the session in each cell of the slab; 0 for a free cell.
    private var generations: [UInt32] = []
    private(set) var nextGeneration: UInt32
    /// Bytes of the client IDs and user names of all sessions.
    private(set) var nameBytes = 0
    var wills = WillTable()
    var mounts = MountTable()
    var certificates = CertificateExpiries()
    var nameTags = NameTags()
    /// The sessions that are charged for a TLS connection that is not compact. Never iterated.
    var withOpenSSL: Set<Int32> = []
    private var coldStateCount = 0
    private(set) var countByListener = CounterRow()
    private(set) var received = TrafficCounters()

    /// `seed` chooses the first generation. A message for a connection of an earlier node epoch
    /// is then unlikely to match a connection of this one.
    init(seed: UInt64) { nextGeneration = UInt32(truncatingIfNeeded: seed) | 1 }

    deinit {
        for (index, generation) in generations.enumerated() where generation != 0 {
            slab[pointer: Int32(index)].deinitialize(count: 1)
        }
    }

    // MARK: Lookup

    var count: Int { slab.count }
    /// The number of cells that a scan over all sessions must visit, free ones included.
    var cellCount: Int { generations.count }

    /// The cell must be in use.
    @inline(__always)
    subscript(index: Int32) -> SessionHandle { SessionHandle(slab[pointer: index], at: index) }

    /// Returns 0 for a free cell.
    @inline(__always)
    func generation(at index: Int32) -> UInt32 { generations[Int(index)] }

    /// Returns the session in a cell below `cellCount`, in any phase, or nil if the cell is free.
    func session(at cell: Int) -> SessionHandle? {
        generations[cell] == 0 ? nil : self[Int32(cell)]
    }

    /// Returns nil if the session has been removed or is closing.
    func find(_ ref: SessionRef) -> SessionHandle? {
        guard ref.index >= 0, Int(ref.index) < generations.count,
            generations[Int(ref.index)] == ref.generation
        else { return nil }
        let session = self[ref.index]
        return session.pointee.phase == .closing ? nil : session
    }

    /// Loads what a packet reads of these sessions into the CPU's cache.
    func prefetch(_ cells: UnsafeBufferPointer<Int32>) {
        for cell in cells where generations[Int(cell)] != 0 {
            let session = slab[pointer: cell]
            UnsafeRawPointer(session).prefetch(byteCount: MemoryLayout<Session>.size)
            session.pointee.names.prefetch()
        }
    }

    // MARK: Registry changes

    /// Adds the session of a new connection and returns its index, or nil if the table is full.
    mutating func insert(_ key: ConnectionKey, listener: UInt16, now: Instant) -> Int32? {
        guard slab.count < WorkerLimits.connectionsMax else { return nil }
        let generation = nextGeneration
        nextGeneration = nextGeneration == .max ? 1 : nextGeneration + 1
        let index = slab.insert(
            Session(connection: key, generation: generation, listener: listener, now: now))
        while generations.count <= Int(index) { generations.append(0) }
        generations[Int(index)] = generation
        countByListener.add(1, at: Int(listener))
        return index
    }

    mutating func remove(_ index: Int32) {
        let session = slab[pointer: index]
        generations[Int(index)] = 0
        mounts[self[index]] = nil
        certificates.remove(index)
        countByListener.add(-1, at: Int(session.pointee.listener))
        nameBytes -= session.pointee.names.byteCount
        if session.pointee.cold != nil { coldStateCount -= 1 }
        slab.remove(index)
    }

    mutating func setNames(_ names: consuming SessionNames, of session: SessionHandle) {
        nameBytes += names.byteCount - session.pointee.names.byteCount
        session.pointee.names = names
    }

    /// Returns the session's cold state, and allocates it on first use.
    mutating func coldState(_ session: SessionHandle) -> SessionColdState {
        if let cold = session.pointee.cold { return cold }
        let cold = SessionColdState()
        cold.queueState = session.pointee.stored
        session.pointee.optionalState = .cold(cold)
        coldStateCount += 1
        return cold
    }

    /// Frees the cold state of a live session if it holds only default values.
    mutating func dropColdStateIfUnused(_ session: SessionHandle) {
        guard session.pointee.phase == .live, let cold = session.pointee.cold, cold.isUnused
        else { return }
        session.pointee.optionalState = cold.queueState.map { .stored($0) } ?? .none
        coldStateCount -= 1
    }

    /// Counts the packets of one read.
    @inline(__always)
    mutating func countInput(_ bytes: Int, messages: UInt64, _ session: SessionHandle) {
        received.count(bytes, session)
        session.pointee.traffic.bytesIn &+= UInt64(truncatingIfNeeded: bytes)
        session.pointee.traffic.messagesIn &+= messages
    }

    func countExpiringCertificates(at now: WallTime) -> [TenantSlot: UInt64] {
        let end = now.advanced(bySeconds: CertificateExpiries.noticeSeconds)
        var counts: [TenantSlot: UInt64] = [:]
        for index in certificates.cells(expiringBefore: end)
        where self[index].pointee.phase == .live {
            counts[self[index].pointee.tenant, default: 0] += 1
        }
        return counts
    }

    // MARK: Memory

    /// Bytes of the cells, without the names, the wills and the cold states.
    var byteCount: Int {
        slab.byteCount + generations.capacity * MemoryLayout<UInt32>.stride + mounts.byteCount
            + certificates.byteCount + nameTags.byteCount
    }
    var coldStateBytes: Int { coldStateCount * SessionColdState.byteCount }

    // MARK: Self-checks

    /// The sessions in all phases.
    var all: [SessionHandle] { (0..<cellCount).compactMap { session(at: $0) } }

    func checkInvariants(_ findings: inout Findings) {
        let all = all
        findings.expectCount(count, is: all.count, "connections")
        findings.expectCount(
            nameBytes, is: all.reduce(0) { $0 + $1.pointee.names.byteCount }, "bytes of names")
        findings.expectCount(
            coldStateCount, is: all.count { $0.pointee.cold != nil }, "cold states")
        findings.expect(
            all.allSatisfy { $0.pointee.phase != .live || nameTags.isCurrent($0) },
            "A ban would not find a connection by its names.")
    }
}
