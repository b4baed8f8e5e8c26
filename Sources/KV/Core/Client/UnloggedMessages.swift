import Base

/// A worker's `MessageStream`s, which carry QoS 0 to the inbox ranges without loss in a split or a
/// move of a leader.
///
/// Owned by a `RangeClient`. The streams do not overlap. Held messages are bounded by
/// `RangeLimits.heldMessageBytesMax` and `heldMessageTimeMax`.
package struct UnloggedMessages {
    /// In key order. Inbox ranges begin at a bucket, so their prefixes differ.
    private var streams: [MessageStream] = []
    private var lastAttempt: UInt32 = 0
    private var heldBytes = 0
    private var tenantBytes: [Int32: Int] = [:]
    /// The messages that the next review reports as dropped.
    private var dropped: [[UInt8]] = []
    /// When `RangeClient.reviewUnlogged` must next be called.
    package private(set) var nextDeadline = Instant.distantFuture

    func find(_ key: RawSpan) -> MessageStream? {
        let count = position(after: key.withUnsafeBytes { KeyOrder.prefix($0) })
        guard count > 0 else { return nil }
        let stream = streams[count - 1]
        guard let end = stream.bounds.end else { return stream }
        return KeyOrder.compare(end, key) > 0 ? stream : nil
    }

    private func position(after prefix: UInt64) -> Int {
        streams.indices.partitionPoint { streams[$0].prefix > prefix }
    }

    /// Adds the first stream to a range. It does not wait for its marker, because the leader is
    /// probably known.
    mutating func add(
        _ descriptor: RangeDescriptor, epoch: LivenessEpoch, _ sendBuffer: SendBuffer, now: Instant
    ) -> MessageStream {
        let stream = MessageStream(descriptor, epoch: epoch)
        streams.insert(stream, at: position(after: stream.prefix))
        beginOpening(stream, descriptor, sendBuffer, now)
        if stream.state == .opening { _ = stream.open(sendBuffer) }
        return stream
    }

    /// Sends or holds a message. Returns false if it is dropped.
    package mutating func send(
        _ body: UnsafeRawBufferPointer, key: RawSpan, on stream: MessageStream, tenant: Int32,
        _ sendBuffer: SendBuffer, now: Instant
    ) -> Bool {
        if stream.state == .open {
            stream.send(body, key: key, sendBuffer)
            return true
        }
        let isModest = tenantBytes[tenant, default: 0] < RangeLimits.heldMessageTenantBytes
        guard heldBytes < RangeLimits.heldMessageBytesMax / (isModest ? 1 : 2),
            !stream.isStalled(at: now)
        else { return false }
        hold(MessageStream.Held(key: key.array, body: Array(body), tenant: tenant), stream, now)
        return true
    }

    private mutating func hold(_ one: MessageStream.Held, _ stream: MessageStream, _ now: Instant) {
        heldBytes += one.byteCount
        if let tenant = one.tenant { tenantBytes[tenant, default: 0] += one.byteCount }
        stream.hold(one, now: now)
        nextDeadline = min(nextDeadline, stream.deadline)
    }

    @discardableResult
    private mutating func release(_ messages: [MessageStream.Held]) -> [MessageStream.Held] {
        for one in messages {
            heldBytes -= one.byteCount
            if let tenant = one.tenant { tenantBytes[tenant]? -= one.byteCount }
        }
        if heldBytes == 0 { tenantBytes = [:] }
        return messages
    }

    // MARK: Confirmation

    /// Sets `isConfirming` until every message so far has been accepted, dropped or lost.
    package func requestConfirmation(_ sendBuffer: SendBuffer) {
        for stream in streams { stream.requestConfirmation(sendBuffer) }
    }

    package var isConfirming: Bool { streams.contains { $0.isConfirming } }

    // MARK: Responses

    /// Handles `MessageKind.streamResponse`; see `MachineMessage.respond`.
    mutating func receive(
        _ bytes: RawSpan, _ sendBuffer: SendBuffer, now: Instant
    ) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        let isAccepted = try reader.readUInt8(bytes) != 0
        let hint = try reader.readHint(bytes)
        let message = try MachineMessage(bytes, reader: &reader)
        let (number, stream) = (message.serial.number, streams.first { $0.hasSent(message.serial) })
        if !reader.isAtEnd {
            let body = bytes.extracting(reader.offset..<reader.end).array
            if let stream, heldBytes < RangeLimits.heldMessageBytesMax {
                hold(.init(key: bytes.array(message.key), body: body, number: number), stream, now)
            } else {
                dropped.append(body)
                nextDeadline = now
            }
        }
        guard let stream else { return }
        if isAccepted { stream.recordAccepted(number) }
        switch stream.state {
        case .opening where isAccepted: release(stream.open(sendBuffer))
        case .opening, .closing: if stream.isLastSent(number) { stream.close(hint: hint, now: now) }
        case .open: if !isAccepted { stream.beginClosing(sendBuffer, now: now) }
        case .closed: break
        }
        nextDeadline = min(nextDeadline, stream.deadline)
    }

    /// Stops waiting for a node whose process has ended.
    package mutating func forget(_ node: NodeID, now: Instant) {
        for stream in streams where stream.target?.node == node {
            stream.close(hint: nil, now: now)
            nextDeadline = min(nextDeadline, stream.deadline)
        }
    }

    // MARK: Following the ranges

    mutating func mapChanged() { if !streams.isEmpty { nextDeadline = .zero } }

    /// Handles timeouts and new leaders. Returns the messages that were dropped.
    mutating func review(
        _ map: RangeMap, _ splitter: (any CommandSplitter)?, _ sendBuffer: SendBuffer, now: Instant
    ) -> [[UInt8]] {
        for stream in streams {
            // A leader that has died returns nothing.
            let known = map.descriptor(stream.range)
            let hasMoved =
                (known?.leaderTerm ?? 0) > stream.term && known?.leader != nil
                && known?.leader?.node != stream.target?.node
            if stream.state == .open {
                if hasMoved { stream.beginClosing(sendBuffer, now: now) }
                continue
            }
            if stream.isStalled(at: now) { dropped += release(stream.takeHeld()).map(\.body) }
            let isDue = stream.deadline <= now
            if stream.state == .opening && hasMoved || stream.state != .closed && isDue {
                stream.close(hint: nil, now: now)
            }
            if stream.deadline <= now { reopen(stream, map, splitter, sendBuffer, now) }
        }
        nextDeadline = streams.reduce(.distantFuture) { min($0, $1.deadline) }
        defer { dropped = [] }
        return dropped
    }

    private mutating func reopen(
        _ stream: MessageStream, _ map: RangeMap, _ splitter: (any CommandSplitter)?,
        _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        guard let tiles = map.tiling(stream.range.store, stream.bounds) else {
            return stream.close(hint: nil, now: now)
        }
        if tiles[0].id == stream.range, tiles[0].boundaryVersion == stream.boundaryVersion {
            return beginOpening(stream, tiles[0], sendBuffer, now)
        }
        let parts = tiles.map { MessageStream($0, partOf: stream) }
        let bounds = tiles.map(\.bounds)
        for one in release(stream.takeHeld()) {
            let whole = SplitCommand(
                part: bounds.firstIndex { $0.contains(one.key) } ?? 0, key: one.key,
                command: one.body, token: 0)
            let shares = one.body.withRawSpan {
                splitter?.cut($0, of: stream.range.store, token: nil, into: bounds)
            }
            for share in shares ?? [whole] {
                let part = MessageStream.Held(
                    key: share.key, body: share.command, tenant: one.tenant)
                hold(part, parts[share.part], now)
            }
        }
        let index = position(after: stream.prefix) - 1
        streams.replaceSubrange(index...index, with: parts)
        for (part, tile) in zip(parts, tiles) { beginOpening(part, tile, sendBuffer, now) }
    }

    private mutating func beginOpening(
        _ stream: MessageStream, _ known: RangeDescriptor, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        // The map names the leader's node, and a hint from that node names its worker.
        let hint = known.leaderTerm > stream.term ? nil : stream.target
        guard let leader = hint ?? known.leader else { return stream.close(hint: nil, now: now) }
        lastAttempt &+= 1
        stream.beginOpening(
            to: leader, term: known.leaderTerm, attempt: lastAttempt, sendBuffer, now: now)
    }
}
