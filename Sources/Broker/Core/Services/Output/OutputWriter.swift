import Base
import Policy

/// Writes packets directly into the output buffers of a worker's connections.
///
/// The first packet of a turn claims buffer space from the port. Later packets only advance a
/// cursor. `settle` commits the written bytes to the port; it must be called before any other port
/// call for that connection's output, and before the session is removed.
///
/// Owned by one worker. It holds one cursor for each connection written to in this turn.
struct OutputWriter: ~Copyable {
    private let port: UnownedPort
    private var cursors = OutputCursors()
    /// Control packets are encoded here, because their size is not known in advance.
    private var scratch = ByteWriter(capacity: 4096)
    private var writeWatch = WriteWatch()
    /// Nil unless a trace is running.
    var tracer: Tracer?
    private(set) var sent = TrafficCounters()
    var memory = MemoryAccount()
    private(set) var backlogs = OutputBacklogs()

    /// The port must outlive the writer.
    init(_ port: any WorkerPort) { self.port = UnownedPort(port) }

    // MARK: Writing

    /// Returns memory for `count` bytes of output. The next call on the writer must be `wrote`.
    @inline(__always)
    mutating func reserve(_ count: Int, _ session: SessionHandle) -> UnsafeMutableRawPointer {
        let index = session.pointee.cursor
        if index >= 0 {
            let cursor = cursors[pointer: index]
            if cursor.pointee.room >= count { return cursor.pointee.position }
        }
        return claim(count, session)
    }

    @inline(__always)
    func wrote(_ count: Int, _ session: SessionHandle) {
        let cursor = cursors[pointer: session.pointee.cursor]
        cursor.pointee.position += count
        cursor.pointee.room &-= count
        cursor.pointee.written &+= count
    }

    /// Like `wrote`, for PUBLISH packets.
    @inline(__always)
    func wrote(_ count: Int, messages: Int, _ session: SessionHandle) {
        wrote(count, session)
        session.pointee.traffic.messagesOut &+= UInt64(truncatingIfNeeded: messages)
    }

    /// Writes the packet that `encode` produces. Returns false if `encode` produced no bytes.
    mutating func writePacket(
        _ session: SessionHandle, _ encode: (inout ByteWriter) -> Void
    ) -> Bool {
        scratch.removeAll()
        encode(&scratch)
        guard !scratch.isEmpty else { return false }
        append(scratch.bytes, session)
        return true
    }

    private mutating func append(_ bytes: UnsafeRawBufferPointer, _ session: SessionHandle) {
        reserve(bytes.count, session).copyMemory(
            from: bytes.baseAddress.unsafelyUnwrapped, byteCount: bytes.count)
        wrote(bytes.count, session)
    }

    @inline(never)
    private mutating func claim(_ count: Int, _ session: SessionHandle) -> UnsafeMutableRawPointer {
        if session.pointee.cursor >= 0 { settle(session) }
        let connection = session.pointee.connection
        let (before, room) = port.use {
            ($0.outputCount(connection), $0.claimOutput(connection, atLeast: count))
        }
        // The client has read everything, so its later writes need not be counted for the timeout.
        if before == 0 { stopWatching(session) }
        let destination = room.baseAddress.unsafelyUnwrapped
        session.pointee.cursor = cursors.add(
            OutputCursors.Cursor(
                position: destination, room: room.count, written: 0, before: before,
                session: session))
        // Many outputs fill their blocks in step, so a block must count before it is full.
        if before >= OutputBacklogs.bytesMin, session.pointee.phase == .live {
            recordBacklog(cursors[pointer: session.pointee.cursor].pointee, shared: 0, session)
        }
        return destination
    }

    // MARK: Committing

    /// Commits the session's written bytes to the port.
    @inline(never)
    mutating func settle(_ session: SessionHandle) {
        settle(session, shared: UnsafeRawBufferPointer(start: nil, count: 0), isShared: false)
    }

    /// `shared` is the end of the last packet, which follows through `WorkerPort.appendShared`.
    /// `isShared` says that other receivers may hold it too.
    @inline(__always)
    mutating func settle(_ session: SessionHandle, shared: UnsafeRawBufferPointer, isShared: Bool) {
        let index = session.pointee.cursor
        guard index >= 0 else { return }
        session.pointee.cursor = -1
        let cursor = cursors[pointer: index]
        cursor.pointee.session = nil
        let written = cursor.pointee.written
        let sharedCount = shared.count
        if let tracer {
            let bytes = UnsafeRawBufferPointer(
                start: cursor.pointee.position - written, count: written)
            tracer.sent(bytes, shared: shared, session)
        }
        sent.count(written &+ sharedCount, session)
        session.pointee.traffic.bytesOut &+= UInt64(truncatingIfNeeded: written &+ sharedCount)
        let isBacklog =
            (cursor.pointee.before &+ written >= OutputBacklogs.bytesMin || isShared)
            && session.pointee.phase == .live
        if isBacklog { recordBacklog(cursor.pointee, shared: sharedCount, session) }
        if session.pointee.flags.contains(.writeWatched) {
            writeWatch.wrote(written &+ sharedCount, session.pointee.generation)
        }
        port.use {
            $0.commitOutput(
                session.pointee.connection, cursor.pointee.position - written, written,
                sharedCount: sharedCount)
        }
        if isBacklog { stopIfFull(session) }
    }

    /// Commits the output of all sessions at the end of a turn.
    mutating func settleAll() {
        for index in 0..<cursors.count {
            if let session = cursors[pointer: index].pointee.session { settle(session) }
        }
        cursors.removeAll()
    }

    // MARK: Unsent output

    /// Returns the bytes that have not been sent to the client. While a cursor is open, the count
    /// may include bytes that the poller has sent since the claim.
    @inline(__always)
    func unsentCount(_ session: SessionHandle) -> Int {
        let index = session.pointee.cursor
        if index < 0 {
            return port.use { $0.outputCount(session.pointee.connection) }
        }
        let cursor = cursors[pointer: index]
        return cursor.pointee.before &+ cursor.pointee.written
    }

    /// Whether more than `limit` bytes are unsent. The port's exact count decides, because the port
    /// reports `outputDrained` by the same count.
    @inline(__always)
    mutating func isAbove(_ limit: Int, _ session: SessionHandle) -> Bool {
        unsentCount(session) > limit && isSettledAbove(limit, session)
    }

    @inline(never)
    private mutating func isSettledAbove(_ limit: Int, _ session: SessionHandle) -> Bool {
        settle(session)
        return unsentCount(session) > limit
    }

    // MARK: Memory

    @inline(never)
    private mutating func recordBacklog(
        _ cursor: OutputCursors.Cursor, shared: Int, _ session: SessionHandle
    ) {
        let packets = UnsafeRawBufferPointer(
            start: cursor.position - cursor.written, count: cursor.written)
        let change = backlogs.wrote(
            packets, shared: shared, before: cursor.before, room: cursor.room, session)
        memory.charge(change, to: session.pointee.tenant)
    }

    /// Stops the output of a full tenant's slow reader, without waiting for the review.
    @inline(never)
    private mutating func stopIfFull(_ session: SessionHandle) {
        let tenant = session.pointee.tenant
        // QoS 0 is still copied to a full output, until the tenant is full too.
        let (isBurst, hasBegun) = memory.checkBurst(tenant)
        if hasBegun { stopBacklogs(of: tenant) }
        guard !session.pointee.flags.contains(.outputFull) else { return }
        if isBurst
            || memory.isFull(tenant)
                && port.use({ $0.stalledOutputBytes(session.pointee.connection) }) != nil
        {
            session.pointee.flags.insert(.outputFull)
        }
    }

    private mutating func stopBacklogs(of tenant: TenantSlot) {
        for index in 0..<cursors.count {
            let cursor = cursors[pointer: index].pointee
            guard let session = cursor.session, session.pointee.tenant == tenant,
                cursor.before >= OutputBacklogs.bytesMin
            else { continue }
            session.pointee.flags.insert(.outputFull)
        }
    }

    /// Records that a QoS 0 message of `bytes` joins a full output.
    mutating func allowBurst(adding bytes: Int, _ session: SessionHandle) {
        let unsent = unsentCount(session)
        if unsent > WorkerLimits.burstBytesMin { backlogs.recordBurst(unsent + bytes, session) }
    }

    /// Measures the next connection of `backlogs`, which must not be empty. Returns whether output
    /// waits for its client.
    mutating func reviewNextBacklog(now: Instant) -> (session: SessionHandle, isStalled: Bool) {
        let session = backlogs.nextToReview()
        settle(session)
        guard let held = port.use({ $0.stalledOutputBytes(session.pointee.connection) }) else {
            _ = endBacklog(session, isReset: false)
            return (session, false)
        }
        let change = backlogs.recordStalled(
            session, held: held, unsent: unsentCount(session), now: now)
        memory.charge(change, to: session.pointee.tenant)
        return (session, true)
    }

    /// Releases a connection's charge. Returns the number of QoS 0 messages that it was stalled
    /// with.
    /// After a reset, the port may have discarded the output already.
    mutating func endBacklog(_ session: SessionHandle, isReset: Bool) -> Int {
        guard var entry = backlogs.remove(session) else { return 0 }
        if !isReset { entry.unsent = min(entry.unsent, unsentCount(session)) }
        memory.charge(-entry.charged, to: session.pointee.tenant)
        return entry.unsentQoS0
    }

    // MARK: Write timeout

    /// Returns the session cells that the next check for stalled output visits.
    mutating func nextCellsToWatch(of cellCount: Int) -> Range<Int> {
        writeWatch.nextSlice(of: cellCount)
    }

    /// Starts or continues to watch a session. Returns how long its output has made no progress.
    mutating func watch(_ session: SessionHandle, unsent: Int, now: Instant) -> Duration {
        session.pointee.flags.insert(.writeWatched)
        return writeWatch.stall(
            of: session.pointee.generation, unsent: unsent,
            oldestDelivery: session.pointee.windows.outbound.base, now: now)
    }

    mutating func stopWatching(_ session: SessionHandle) {
        guard session.pointee.flags.contains(.writeWatched) else { return }
        session.pointee.flags.remove(.writeWatched)
        writeWatch.remove(session.pointee.generation)
    }

    /// Makes messages wait in the session's queue, until `markDrained`.
    @inline(__always)
    static func markFull(_ session: SessionHandle) { session.pointee.flags.insert(.outputFull) }

    @inline(__always)
    static func markDrained(_ session: SessionHandle) { session.pointee.flags.remove(.outputFull) }
}
