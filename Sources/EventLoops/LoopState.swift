import Base

/// All of a loop's mutable state. See `EventLoop.state`.
struct LoopState: ~Copyable {
    var now: Instant
    var wallTime: WallTime
    var wallClock: CachedWallClock
    /// The connection that is being announced to the handler.
    var acceptance: Acceptance
    var counters = LoopCounters()
    var handler: (any LoopHandler)?
    var listeners: [EventLoop.Listener]
    var datagramSockets: [EventLoop.DatagramSocket] = []
    var table: ConnectionTable
    var pool = BlockPool()
    var segments = Slab<OutputSegment>()
    /// Incoming connections that have not been announced to the handler yet.
    var arrivals = Slab<Arrival>()
    /// Outgoing connections that are still connecting and will use TLS.
    var pendingTLSConnects = Slab<PendingTLSConnect>()
    var timers: TimerWheel
    var mailbox: Mailbox
    /// Connections with output to flush, and connections whose output has drained.
    var writes = WriteSchedule()
    var drained = ConnectionList()
    var reads = ReadSchedule()
    var early = EarlyReads()
    /// See `EventLoop.deferInput`.
    var deferred: [ConnectionID] = []
    /// The index of the connection whose input the handler is processing, or -1.
    var deliveringIndex: Int32 = -1
    /// Connections that are closing and have not been reported yet, with the reason.
    var closing: [(id: ConnectionID, reason: CloseReason)] = []
    /// A throwaway buffer that receives output written to closed connections.
    var scratch: UnsafeMutableRawBufferPointer
    /// Scratch memory that was too small; freed at the end of the turn.
    var retiredScratch: [UnsafeMutableRawBufferPointer] = []
    var wantsTurn = false
    /// See `EventLoop.requestTurn(by:)`.
    var turnDeadline = Instant.distantFuture
    var wakeUps = WakeUpLimit()
    /// Set from `WriteRing.start` until the write has completed.
    var pendingWrite: WriteRing?
    var carried = CarriedState()
    var moves = ConnectionMoves()
    /// See `EventLoop.markMailUrgent`.
    var isMailUrgent = false
    var hasPolled = true
    var isDraining = false
    var isStopping = false

    init(connectionsMax: Int, mailbox: consuming Mailbox, listeners: [EventLoop.Listener]) {
        now = System.now
        acceptance = Acceptance(takenAt: now)
        wallTime = System.wallTime
        wallClock = CachedWallClock(now: now, wallTime: wallTime)
        timers = TimerWheel(now: now)
        table = ConnectionTable(limit: connectionsMax)
        self.mailbox = mailbox
        self.listeners = listeners
        scratch = .allocate(byteCount: 4096, alignment: 16)
    }

    deinit {
        scratch.deallocate()
        for buffer in retiredScratch { buffer.deallocate() }
    }
}

extension EventLoop {
    /// The boot clock, read once per turn.
    package internal(set) var now: Instant {
        get { state.pointee.now }
        set { state.pointee.now = newValue }
    }

    /// The boot clock, read on every call. Use it where the time at the start of the turn may be
    /// too stale.
    package static var clock: Instant { System.now }

    /// Wall-clock time, set once per turn. It jumps when the system clock is set.
    package internal(set) var wallTime: WallTime {
        get { state.pointee.wallTime }
        set { state.pointee.wallTime = newValue }
    }

    /// During a call to `accepted`, the time at which that connection's socket was accepted. The
    /// connection's timeouts count from this instant, so they include the handshake.
    package var acceptTime: Instant { state.pointee.acceptance.takenAt }

    /// During a call to `accepted`, the common name of the client certificate that the proxy has
    /// verified. Always nil unless `ProxyOptions.certificates` asks for it.
    package var proxiedCommonName: String? { state.pointee.acceptance.proxiedCommonName }

    var arrivals: Slab<Arrival> {
        _read { yield state.pointee.arrivals }
        _modify { yield &state.pointee.arrivals }
    }

    /// Returns `LoopCounters.turnLast` without copying the other counters.
    package var turnLast: UInt64 { state.pointee.counters.turnLast }

    package internal(set) var counters: LoopCounters {
        // Avoid `_read` here: its coroutine frame would be allocated on every call from another
        // module.
        get { state.pointee.counters }
        _modify { yield &state.pointee.counters }
    }

    var handler: (any LoopHandler)? {
        _read { yield state.pointee.handler }
        _modify { yield &state.pointee.handler }
    }

    var listeners: [Listener] {
        _read { yield state.pointee.listeners }
        _modify { yield &state.pointee.listeners }
    }

    var datagramSockets: [DatagramSocket] {
        _read { yield state.pointee.datagramSockets }
        _modify { yield &state.pointee.datagramSockets }
    }

    var table: ConnectionTable {
        _read { yield state.pointee.table }
        _modify { yield &state.pointee.table }
    }

    var pool: BlockPool {
        _read { yield state.pointee.pool }
        _modify { yield &state.pointee.pool }
    }

    var segments: Slab<OutputSegment> {
        _read { yield state.pointee.segments }
        _modify { yield &state.pointee.segments }
    }

    var pendingTLSConnects: Slab<PendingTLSConnect> {
        _read { yield state.pointee.pendingTLSConnects }
        _modify { yield &state.pointee.pendingTLSConnects }
    }

    var timers: TimerWheel {
        _read { yield state.pointee.timers }
        _modify { yield &state.pointee.timers }
    }

    var mailbox: Mailbox {
        _read { yield state.pointee.mailbox }
        _modify { yield &state.pointee.mailbox }
    }

    var dirty: ConnectionList {
        _read { yield state.pointee.writes.dirty }
        _modify { yield &state.pointee.writes.dirty }
    }

    var ready: ConnectionList {
        _read { yield state.pointee.reads.ready }
        _modify { yield &state.pointee.reads.ready }
    }

    var busy: ConnectionList {
        _read { yield state.pointee.reads.busy }
        _modify { yield &state.pointee.reads.busy }
    }

    var drained: ConnectionList {
        _read { yield state.pointee.drained }
        _modify { yield &state.pointee.drained }
    }

    var closing: [(id: ConnectionID, reason: CloseReason)] {
        _read { yield state.pointee.closing }
        _modify { yield &state.pointee.closing }
    }

    var scratch: UnsafeMutableRawBufferPointer {
        get { state.pointee.scratch }
        set { state.pointee.scratch = newValue }
    }

    var retiredScratch: [UnsafeMutableRawBufferPointer] {
        _read { yield state.pointee.retiredScratch }
        _modify { yield &state.pointee.retiredScratch }
    }

    var wantsTurn: Bool {
        get { state.pointee.wantsTurn }
        set { state.pointee.wantsTurn = newValue }
    }

    var isDraining: Bool {
        get { state.pointee.isDraining }
        set { state.pointee.isDraining = newValue }
    }

    var isStopping: Bool {
        get { state.pointee.isStopping }
        set { state.pointee.isStopping = newValue }
    }
}
