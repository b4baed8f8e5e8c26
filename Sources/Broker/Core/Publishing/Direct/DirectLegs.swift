import Base

/// One direct message or batch to one queue's connection, which has had no response.
struct DirectLeg {
    let tracker: TrackerRef
    let publisher: SessionRef
    /// A record, or an `EncodedPublishBatch` if the tracker is that of a batch. The leg owns one
    /// reference.
    let record: SharedBlock
    let shortcut: Shortcut
    let way: Shortcut.Way
    /// The queue's place in the publish's route plan.
    let place: PlanPlace
    /// See `LatencyMetrics.stamp`. Nil if the response may be deferred, so that its time says
    /// nothing about the subscriber.
    let sentAt: UInt32?
    var charge: WindowCharge
    /// The neighbours among the legs of the same publisher, or -1.
    fileprivate var older: Int32 = -1
    fileprivate var newer: Int32 = -1
    /// Whether its publisher had another leg open when it was sent.
    fileprivate(set) var isOverlapping = false

    init(
        tracker: TrackerRef, publisher: SessionRef, record: SharedBlock, shortcut: Shortcut,
        way: Shortcut.Way, place: PlanPlace, sentAt: UInt32?, charge: WindowCharge
    ) {
        self.tracker = tracker
        self.publisher = publisher
        self.record = record
        self.shortcut = shortcut
        self.way = way
        self.place = place
        self.sentAt = sentAt
        self.charge = charge
    }
}

/// Where a route plan has a queue.
enum PlanPlace {
    /// The position among the `StoredReceivers`.
    case session(UInt8)
    case group(UInt8)
}

/// What decides whether a connection's next publish may go directly.
struct DirectPublisher {
    fileprivate var generation: UInt32 = 0
    fileprivate var newestLeg: Int32 = -1
    /// `ShortcutTable.queryCount` when it started, or when its last publish that was not direct
    /// completed. Only a later query knows all that its client has stored.
    var storedAtQuery = UInt64.max
    /// When it started, or its last publish completed; see `LatencyMetrics.stamp`.
    var idleSince: UInt32 = 0
    /// When it last waited for its stored publishes, in the same units.
    var drainedAt: UInt32 = 0
    /// Its incomplete publishes of which no leg has been handed back.
    var openCount: UInt16 = 0
    /// Its direct publishes and batches since it last had none open, up to `DirectLimits.runMax`.
    /// While it has none open, a value above 1 says that its last publishes overlapped.
    var runLength: UInt8 = 0
    /// Its publishes that were stored only because no query was new enough. It is `max` while the
    /// connection waits for queries instead, as a new one does, until one of its publishes is
    /// stored nevertheless.
    var staleCount: UInt8 = 0
    /// Its publishes behind a stored one, since its last pause or look at the shortcuts.
    var overlapCount: UInt8 = 0

    var hasLegs: Bool { newestLeg >= 0 }
}

/// The open direct messages of one worker, by ticket and by publisher.
///
/// Owned by a `DirectRouter`. The tenants' windows bound the legs. It has one `DirectPublisher` for
/// each cell of the session table, which a closed connection keeps while it has legs.
struct DirectLegs: ~Copyable {
    private var legs = Slab<DirectLeg>()
    /// For each cell of `legs`, the number of its leg, or 0. A later leg has a higher number.
    private var numbers: [UInt64] = []
    private var lastNumber: UInt64
    private var publishers: [DirectPublisher] = []

    /// Numbers start at a random value, so that a response for an earlier process matches none.
    init(seed: UInt64) { lastNumber = seed >> 1 }

    var count: Int { legs.count }

    // MARK: Publishers

    var hasPublishers: Bool { !publishers.isEmpty }

    /// Nil until the connection has been added.
    subscript(publisher: SessionRef) -> DirectPublisher? {
        let index = Int(publisher.index)
        guard index < publishers.count, publishers[index].generation == publisher.generation else {
            return nil
        }
        return publishers[index]
    }

    /// Does nothing for an unknown connection.
    mutating func change(_ publisher: SessionRef, _ body: (inout DirectPublisher) -> Void) {
        if self[publisher] != nil { body(&publishers[Int(publisher.index)]) }
    }

    mutating func add(_ publisher: SessionRef) {
        let index = Int(publisher.index)
        while publishers.count <= index { publishers.append(DirectPublisher()) }
        guard publishers[index].generation != publisher.generation, !publishers[index].hasLegs
        else { return }
        publishers[index] = DirectPublisher(generation: publisher.generation)
    }

    /// The way that the publisher's open messages to a queue have taken.
    func way(of publisher: DirectPublisher, through shortcut: Shortcut) -> Shortcut.Way? {
        var index = publisher.newestLeg
        while index >= 0 {
            let leg = legs[pointer: index]
            if leg.pointee.shortcut === shortcut { return leg.pointee.way }
            index = leg.pointee.older
        }
        return nil
    }

    // MARK: Legs

    /// Returns the ticket. The leg's publisher must be known.
    mutating func open(_ leg: consuming DirectLeg) -> UInt64 {
        let publisher = Int(leg.publisher.index)
        let older = publishers[publisher].newestLeg
        leg.older = older
        leg.isOverlapping = older >= 0
        let index = legs.insert(leg)
        if older >= 0 { legs[pointer: older].pointee.newer = index }
        publishers[publisher].newestLeg = index
        while numbers.count <= Int(index) { numbers.append(0) }
        lastNumber += 1
        numbers[Int(index)] = lastNumber
        return ticket(Int(index))
    }

    private func ticket(_ index: Int) -> UInt64 { numbers[index] << 32 | UInt64(index) }

    /// Nil if no leg has this ticket.
    mutating func close(_ ticket: UInt64) -> DirectLeg? {
        let index = Int(ticket & 0xFFFF_FFFF)
        guard index < numbers.count, numbers[index] != 0, self.ticket(index) == ticket else {
            return nil
        }
        numbers[index] = 0
        let leg = legs.remove(Int32(index))
        if leg.older >= 0 { legs[pointer: leg.older].pointee.newer = leg.newer }
        if leg.newer >= 0 {
            legs[pointer: leg.newer].pointee.older = leg.older
        } else {
            publishers[Int(leg.publisher.index)].newestLeg = leg.older
        }
        return leg
    }

    /// The tickets of the legs to a node, oldest first.
    func tickets(to node: NodeID) -> [UInt64] {
        numbers.indices
            .filter {
                numbers[$0] != 0
                    && legs[pointer: Int32($0)].pointee.way.connection.address.node == node
            }
            .sorted { numbers[$0] < numbers[$1] }.map { ticket($0) }
    }
}
