import Base
import CLinux

/// Reads input from sockets, passes it through the pipeline to the handler, and buffers the bytes
/// that the handler does not consume (the tail).
///
/// ```
///   alone:    | small tail | recv .......... |  in the loop's read buffer; with a large tail,
///                                               recv goes straight into the tail's block
///   batched:  | small tail | buffer |           the tail goes in the headroom: see `SocketRing`
/// ```
/// A peer that sends large packets (see `expectPacket`) is read alone, one packet per `recv`, so
/// that its packets are not copied.
///
/// A connection that has more input than one read takes is busy. Busy connections are read alone,
/// in rotation (see `ReadSchedule`). They thus leave most of each turn to the other connections.
extension EventLoop {
    /// Smaller packets are cheaper to copy than to read one by one.
    private static var largePacketMin: Int { 32 * 1024 }
    /// A read extends this far beyond a large packet. It thus shows whether more input is waiting,
    /// and includes the header of the next packet.
    private static var lookahead: Int { 512 }
    /// The first block for input that has been announced but not received. A packet that waits for
    /// memory gets no further.
    private static var expectedBlockMax: Int { 256 * 1024 }
    /// The next block is at most this many times as large. Doubling would copy a packet twice.
    private static var expectedGrowthMax: Int { 32 }

    /// The outcome of reading from a socket with `recv`.
    private enum DirectRead {
        case emptied
        case mayHaveMore
        /// `result` is 0 at EOF, otherwise a negated errno.
        case ended(result: Int)
    }

    /// Tells the loop that the unconsumed input is the start of a packet of `size` bytes. Call it
    /// from `received`. It affects only the sizes of reads and blocks, and only without TLS.
    package func expectPacket(_ connection: ConnectionID, size: Int) {
        guard size >= Self.largePacketMin, let record = findOpen(connection),
            record.pointee.stage == .open, size <= Int(record.pointee.inputLimit)
        else { return }
        record.pointee.largePacketSize = size
    }

    /// Sets how much unconsumed input a connection may buffer. A connection that exceeds the limit
    /// is closed with `inputLimit`.
    package func setInputLimit(_ connection: ConnectionID, _ limit: Int) {
        table.find(connection)?.pointee.inputLimit = UInt32(clamping: limit)
    }

    /// Stops reading and delivering input until `resumeReading` is called.
    package func pauseReading(_ connection: ConnectionID) {
        guard let record = table.find(connection),
            record.pointee.flags.isDisjoint(with: [.closing, .paused])
        else { return }
        record.pointee.flags.insert(.paused)
    }

    /// Resumes reading. Buffered input is delivered again in the next turn.
    package func resumeReading(_ connection: ConnectionID) {
        guard let record = table.find(connection),
            record.pointee.flags.contains(.paused)
        else { return }
        record.pointee.flags.remove(.paused)
        if awaitsInput(record, connection) { return }
        record.pointee.flags.insert(.needsRedelivery)
        enlistReady(record, connection)
    }

    /// Whether the peer has sent bytes that the handler has not been given yet, or must be given
    /// again after a pause. Costs a system call.
    package func hasUnreadInput(_ connection: ConnectionID) -> Bool {
        guard let record = findOpen(connection) else { return false }
        return record.pointee.flags.contains(.needsRedelivery) && record.pointee.pendingCount > 0
            || System.hasInput(record.pointee.descriptor)
    }

    /// The input that the loop has buffered for a connection, including an incomplete TLS record.
    package func bufferedInputCount(_ connection: ConnectionID) -> Int {
        findOpen(connection).map { Int($0.pointee.pendingCount) } ?? 0
    }

    /// Whether the peer has closed or reset the connection, which a paused connection does not
    /// report. Input may still be unread. Costs a system call.
    package func hasPeerClosed(_ connection: ConnectionID) -> Bool {
        findOpen(connection).map { System.hasPeerClosed($0.pointee.descriptor) } ?? false
    }

    /// Whether there is no input in the buffer or the socket, and the kernel will report new input.
    private func awaitsInput(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ id: ConnectionID
    ) -> Bool {
        // While the handler is processing input, the bytes that it will leave are not yet buffered.
        // Also, nothing more is read while buffered input is waiting to be delivered.
        guard record.pointee.pendingCount == 0, !record.pointee.flags.contains(.needsRedelivery),
            state.pointee.deliveringIndex != id.index, !hasReceivedStageEOF(record)
        else { return false }
        return !record.pointee.flags.contains(.readable)
    }

    func enlistReady(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ id: ConnectionID
    ) {
        if record.pointee.flags.contains(.ready) { return }
        record.pointee.flags.insert(.ready)
        ready.append(id)
    }

    /// Serves connections that have input to read or deliver for which the kernel will report no
    /// event.
    func handleReady() {
        let count = ready.count
        for position in 0..<count {
            let id = ready[position]
            guard let record = table.find(id) else { continue }
            record.pointee.flags.remove(.ready)
            if record.pointee.flags.contains(.lingering) {
                discardInput(id.index)
                continue
            }
            if !record.pointee.flags.isDisjoint(with: [.closing, .paused]) { continue }
            if record.pointee.flags.contains(.needsRedelivery) {
                record.pointee.flags.remove(.needsRedelivery)
                if record.pointee.pendingCount > 0 { deliverPending(id.index) }
                handlePeerEOF(id.index)
            }
            if !record.pointee.flags.isDisjoint(with: [.closing, .paused]) { continue }
            continueReading(id.index)
        }
        ready.removeFirst(count)
    }

    private func continueReading(_ index: Int32) {
        guard table[index].pointee.flags.intersection([.busy, .readable]) == .readable else {
            return
        }
        mustWaitForTurn(table[index]) ? enlistBusy(index) : readSocket(index)
    }

    // MARK: Busy connections

    /// Whether the connection is exempt from the rotation; see `ListenerOptions.isAlwaysOpen`.
    func isReadEveryTurn(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        record.pointee.flags.contains(.outgoing)
            || listeners[Int(record.pointee.listener)].isAlwaysOpen
    }

    /// Whether a connection that may have more input must queue behind the busy ones.
    private func mustWaitForTurn(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        state.pointee.reads.isBudgetSpent(bytesIn: state.pointee.counters.bytesIn)
            && !isReadEveryTurn(record)
    }

    func enlistBusy(_ index: Int32) {
        let record = table[index]
        if isReadEveryTurn(record) { return enlistReady(record, table.id(of: index)) }
        if record.pointee.flags.contains(.busy) { return }
        record.pointee.flags.insert(.busy)
        busy.append(table.id(of: index))
    }

    /// Reads the busy connections that have waited longest, each at most once. They have a budget
    /// of their own, so that a steady stream of events cannot starve them.
    func readBusy() {
        let end = state.pointee.counters.bytesIn &+ UInt64(options.busyBytesPerTurn)
        let count = busy.count
        var served = 0
        while served < count, state.pointee.counters.bytesIn < end {
            let id = busy[served]
            served += 1
            guard let record = table.find(id) else { continue }
            record.pointee.flags.remove(.busy)
            // `handleReady` continues a connection after its pause.
            if record.pointee.flags.isDisjoint(with: [.closing, .paused, .needsRedelivery]) {
                readSocket(id.index)
            }
        }
        busy.removeFirst(served)
    }

    // MARK: Reading with recv

    /// Reads from a socket. If it may hold more, reading continues when its turn comes.
    private func readSocket(_ index: Int32) {
        let record = table[index]
        record.pointee.flags.remove(.readable)
        switch readDirectly(index) {
        case .ended(let result) where Int32(-result) != System.again:
            if result < 0 { recordSocketFailure(index, Int32(-result)) }
            record.pointee.flags.insert(.peerEnded)
            closeAfterPeerEOF(index)
        case .emptied where record.pointee.flags.contains(.hungUp):
            record.pointee.flags.insert(.readable)
            enlistReady(record, table.id(of: index))
        case .ended, .emptied: break
        case .mayHaveMore:
            record.pointee.flags.insert(.readable)
            enlistBusy(index)
        }
    }

    /// Performs one receive, or one for each large packet until the connection has had its share.
    private func readDirectly(_ index: Int32) -> DirectRead {
        let record = table[index]
        var budget = state.pointee.reads.share(
            of: options.busyBytesPerTurn, atMost: options.readSize)
        if budget < options.readSize, isReadEveryTurn(record) { budget = options.readSize }
        while true {
            let room = roomForRead(record, share: budget)
            let count = System.receive(
                record.pointee.descriptor, room.baseAddress.unsafelyUnwrapped, room.count)
            guard count > 0 else { return .ended(result: count) }
            deliverRead(index, count)
            if count < room.count { return .emptied }
            budget -= count
            guard budget > 0, record.pointee.largePacketSize > 0,
                record.pointee.flags.isDisjoint(with: [.closing, .paused, .needsRedelivery])
            else { return .mayHaveMore }
        }
    }

    /// Returns where the next read goes: into the read buffer, leaving space for a small tail, or
    /// directly behind a large tail. Only the rest of a large packet may exceed `share`.
    func roomForRead(
        _ record: UnsafeMutablePointer<ConnectionRecord>, share: Int
    ) -> UnsafeMutableRawBufferPointer {
        let kept = Int(record.pointee.pendingCount)
        let missing = record.pointee.largePacketSize - kept
        let wanted = missing > 0 ? missing + Self.lookahead : share
        if kept <= Self.smallTailMax {
            return UnsafeMutableRawBufferPointer(
                start: readBuffer + kept, count: min(wanted, options.readSize - kept))
        }
        makePendingRoom(record, min(wanted, Self.smallTailMax))
        let end = Int(record.pointee.pendingStart) + kept
        return UnsafeMutableRawBufferPointer(
            start: record.pointee.pending.unsafelyUnwrapped + end,
            count: min(wanted, Int(record.pointee.pendingCapacity) - end))
    }

    /// Delivers `count` bytes that were read into `roomForRead`.
    func deliverRead(_ index: Int32, _ count: Int) {
        let record = table[index]
        let kept = Int(record.pointee.pendingCount)
        counters.reads += 1
        counters.bytesIn += UInt64(count)
        guard kept <= Self.smallTailMax else {
            record.pointee.pendingCount += UInt32(count)
            return deliverPending(index)
        }
        deliverFresh(index, start: readBuffer, room: kept, fresh: count)
        // The peer has returned to small packets.
        if record.pointee.pendingCount == 0, kept + count < Self.largePacketMin {
            record.pointee.largePacketSize = 0
        }
    }

    // MARK: Events

    func handleReadiness(_ id: ConnectionID, read: Bool, write: Bool, ended: Bool) {
        guard let record = table.find(id) else { return }
        if write, record.pointee.flags.contains(.writeBlocked) {
            record.pointee.flags.remove(.writeBlocked)
            if record.pointee.stage == .connecting {
                finishConnect(id.index)
            } else {
                markDirty(record, id)
            }
        }
        guard read else { return }
        // An EOF that arrives together with data gets no separate edge, so read until the EOF is
        // returned.
        if ended { record.pointee.flags.insert(.hungUp) }
        if record.pointee.flags.contains(.lingering) { return discardInput(id.index) }
        // Deliver buffered input before reading more. Otherwise the buffer would grow with every
        // edge. A busy connection keeps its place in the rotation.
        if !record.pointee.flags.isDisjoint(with: [.closing, .paused, .needsRedelivery, .busy]) {
            record.pointee.flags.insert(.readable)
            return
        }
        readSocket(id.index)
    }

    /// Delivers bytes in a buffer of the `SocketRing`, or keeps them if the connection is paused.
    @inline(__always)
    func deliverBatched(_ index: Int32, _ bytes: UnsafeMutableRawPointer, _ count: Int) {
        let record = table[index]
        let kept = Int(record.pointee.pendingCount)
        let isPaused = record.pointee.flags.contains(.paused)
        if kept <= SocketRing.headroom, !isPaused {
            deliverFresh(index, start: bytes - kept, room: kept, fresh: count)
            return
        }
        makePendingRoom(record, count)
        let end = Int(record.pointee.pendingStart) + kept
        (record.pointee.pending.unsafelyUnwrapped + end)
            .copyMemory(from: bytes, byteCount: count)
        record.pointee.pendingCount += UInt32(count)
        if !isPaused { deliverPending(index) }
    }

    /// Handles the peer's EOF, once all input before it has been delivered.
    private func handlePeerEOF(_ index: Int32) {
        let record = table[index]
        guard record.pointee.flags.isDisjoint(with: [.closing, .paused, .needsRedelivery]) else {
            return
        }
        if hasReceivedStageEOF(record) { endInput(index) }
    }

    private func closeAfterPeerEOF(_ index: Int32) {
        let failure = table[index].pointee.flags.failure
        if failure == 0 {
            endInput(index)
        } else {
            beginClose(index, .reset(errno: failure), flush: false)
        }
    }

    // MARK: Delivering and buffering input

    /// Copies the buffered tail into the `room` bytes at `start` and delivers it together with the
    /// `fresh` bytes that follow. Buffers whatever is not consumed.
    private func deliverFresh(
        _ index: Int32, start: UnsafeMutableRawPointer, room: Int, fresh: Int
    ) {
        let record = table[index]
        if room > 0, let kept = record.pointee.pending {
            start.copyMemory(
                from: kept + Int(record.pointee.pendingStart), byteCount: room)
            record.pointee.pendingCount = 0
            record.pointee.pendingStart = 0
        }
        let bytes = UnsafeMutableRawBufferPointer(start: start, count: room + fresh)
        let consumed = ingest(index, bytes)
        if record.pointee.flags.contains(.closing) { return freePending(record) }
        keep(index, UnsafeRawBufferPointer(rebasing: bytes[consumed...]))
    }

    /// Delivers the buffered input directly from its block.
    func deliverPending(_ index: Int32) {
        let record = table[index]
        let consumed = ingest(
            index,
            UnsafeMutableRawBufferPointer(
                start: record.pointee.pending.unsafelyUnwrapped
                    + Int(record.pointee.pendingStart),
                count: Int(record.pointee.pendingCount)))
        record.pointee.pendingStart += UInt32(consumed)
        record.pointee.pendingCount -= UInt32(consumed)
        if record.pointee.pendingCount == 0 || record.pointee.flags.contains(.closing) {
            freePending(record)
        } else {
            checkInputLimit(index)
        }
    }

    func keep(_ index: Int32, _ tail: UnsafeRawBufferPointer) {
        let record = table[index]
        guard let start = tail.baseAddress, tail.count > 0 else { return freePending(record) }
        let size = blockSize(record, holding: tail.count)
        if size > Int(record.pointee.pendingCapacity) {
            freePending(record)
            let block = pool.take(atLeast: size)
            record.pointee.pending = block.baseAddress
            record.pointee.pendingCapacity = UInt32(block.count)
        }
        record.pointee.pending.unsafelyUnwrapped.copyMemory(
            from: start, byteCount: tail.count)
        record.pointee.pendingStart = 0
        record.pointee.pendingCount = UInt32(tail.count)
        checkInputLimit(index)
    }

    /// Returns the block size for `count` bytes of input. Once a good part of a large packet has
    /// arrived, the block has space for the rest, so that it need not grow.
    private func blockSize(
        _ record: UnsafeMutablePointer<ConnectionRecord>, holding count: Int
    ) -> Int {
        guard count >= Self.smallTailMax else { return count }
        let expected = record.pointee.largePacketSize + Self.lookahead
        let most =
            count <= Self.expectedBlockMax ? Self.expectedBlockMax : count * Self.expectedGrowthMax
        return max(count, min(expected, most))
    }

    /// Closes a connection that buffers too much input. A paused connection is exempt: it keeps
    /// what has already been read, regardless of its limit.
    private func checkInputLimit(_ index: Int32) {
        let record = table[index]
        if Int(record.pointee.pendingCount) > bufferedInputMax(record),
            !record.pointee.flags.contains(.paused)
        {
            beginClose(index, .inputLimit, flush: true)
        }
    }

    /// Makes space for at least `more` bytes after the buffered input, by moving the input to the
    /// front of its block or into a block of twice the size.
    private func makePendingRoom(
        _ record: UnsafeMutablePointer<ConnectionRecord>, _ more: Int
    ) {
        let count = Int(record.pointee.pendingCount)
        let start = Int(record.pointee.pendingStart)
        let capacity = Int(record.pointee.pendingCapacity)
        if start + count + more <= capacity { return }
        if let block = record.pointee.pending, start >= capacity / 2, count + more <= capacity {
            block.copyMemory(from: block + start, byteCount: count)
        } else {
            let size = blockSize(record, holding: count + more)
            let larger = pool.take(atLeast: max(size, min(count * 2, 1 << 30)))
            let base = larger.baseAddress.unsafelyUnwrapped
            if let block = record.pointee.pending {
                base.copyMemory(from: block + start, byteCount: count)
                pool.give(block, capacity: capacity)
            }
            record.pointee.pending = base
            record.pointee.pendingCapacity = UInt32(larger.count)
        }
        record.pointee.pendingStart = 0
    }

    func freePending(_ record: UnsafeMutablePointer<ConnectionRecord>) {
        if let block = record.pointee.pending {
            pool.give(block, capacity: Int(record.pointee.pendingCapacity))
        }
        record.pointee.pending = nil
        record.pointee.pendingCapacity = 0
        record.pointee.pendingStart = 0
        record.pointee.pendingCount = 0
    }
}
