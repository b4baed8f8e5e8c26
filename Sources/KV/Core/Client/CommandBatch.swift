import Base

/// Commands for one range that are sent together under one lane number.
///
/// The batch is encoded as an envelope from the start, so sending it takes one copy. It belongs to
/// one `ClientRoute` at a time, and is cleared and reused afterwards.
final class CommandBatch {
    /// The header (filled in when the batch is sent) followed by the commands.
    var bytes = ByteWriter(capacity: 1024)
    /// One per command, in order.
    var tokens: [UInt64] = []
    /// The target range. Fixed together with the number, because the number is only meaningful in
    /// that range.
    var range = RangeID(store: .system, number: 0)
    var boundaryVersion: UInt64 = 0
    /// The number in the lane, or 0 while the batch is waiting.
    var number: UInt64 = 0
    /// When the first command was added.
    var createdAt = Instant.zero
    /// The time until which a waiting batch accepts more commands.
    private(set) var openUntil = Instant.zero
    /// When the batch was first sent. Undefined while it is waiting.
    var proposedAt = Instant.zero
    /// Whether the callers have been told that the outcome is unknown. The lane still needs the
    /// response.
    var isAbandoned = false
    /// Whether the batch has timed out while waiting and holds only commands without a timeout.
    private(set) var isOverdue = false
    /// The offset of the last command's length, or 0 if that command cannot be extended.
    var lastCommandAt = 0
    /// A large part of the commands, which belongs at `recordOffset` of `bytes`. A waiting batch
    /// that has one has only one command. Such a batch is not reused.
    private(set) var record: LargeRecord?
    private(set) var recordOffset = 0
    private(set) var recordBytes = 0

    var byteCount: Int { bytes.count + recordBytes }

    var isFull: Bool {
        tokens.count >= RangeLimits.batchCommandsMax || bytes.count >= RangeLimits.batchBytesMax
    }

    /// Resets this batch to an empty one.
    func start(at now: Instant) {
        bytes.removeAll()
        tokens.removeAll(keepingCapacity: true)
        number = 0
        createdAt = now
        openUntil = now + RangeLimits.batchOpenTime
        isAbandoned = false
        isOverdue = false
        lastCommandAt = 0
        CommandEnvelope(
            range: range, boundaryVersion: 0,
            lane: LaneID(node: NodeID(0), epoch: LivenessEpoch(0), worker: WorkerIndex(0)),
            number: 0, time: .zero, count: 0
        ).encode(into: &bytes)
    }

    /// Adds the record to a batch that then accepts no further command.
    func attach(_ record: LargeRecord, at offset: Int) {
        self.record = record
        recordOffset = offset
        recordBytes = record.count
        openUntil = .zero
    }

    /// Turns all commands into the record.
    func detachCommands() {
        let head = Array(bytes.bytes.prefix(CommandEnvelope.headBytes))
        let commands = UnsafeRawBufferPointer(rebasing: bytes.bytes[head.count...])
        attach(LargeRecord(copying: commands), at: head.count)
        bytes = ByteWriter(capacity: head.count)
        bytes.append(head)
    }

    /// Copies the record into `bytes`.
    func inlineRecord() {
        guard let record = record.take() else { return }
        let tail = Array(bytes.bytes[recordOffset...])
        bytes.truncate(to: recordOffset)
        record.withBytes { bytes.append($0) }
        bytes.append(tail)
        recordBytes = 0
    }

    /// Assigns the lane number, and with it the range and boundary version for which the batch is
    /// valid.
    func seal(number: UInt64, lane: LaneID, descriptor: RangeDescriptor, now: Instant) {
        self.number = number
        range = descriptor.id
        boundaryVersion = descriptor.boundaryVersion
        proposedAt = now
        writeHead(lane: lane)
    }

    func writeHead(lane: LaneID) {
        bytes.patch(bigEndian: range.store.rawValue, at: CommandEnvelope.rangeOffset)
        bytes.patch(bigEndian: range.number, at: CommandEnvelope.rangeOffset + 1)
        let version = CommandEnvelope.boundaryVersionOffset
        bytes.patch(bigEndian: boundaryVersion, at: version)
        bytes.patch(bigEndian: lane.node.rawValue, at: version + 8)
        bytes.patch(bigEndian: lane.epoch.rawValue, at: version + 16)
        bytes.patch(bigEndian: lane.worker.rawValue, at: version + 24)
        bytes.patch(bigEndian: number, at: CommandEnvelope.numberOffset)
        bytes.patch(
            bigEndian: UInt32(truncatingIfNeeded: tokens.count), at: CommandEnvelope.countOffset)
    }

    private func append(_ share: SplitCommand) {
        bytes.append(lengthPrefixed32: share.key.span.bytes)
        bytes.append(lengthPrefixed32: share.command.span.bytes)
        tokens.append(share.token)
        lastCommandAt = 0
    }

    /// Removes the commands of a waiting batch that have timed out, and returns their tokens.
    func expire(isOverdue: Bool, keeping isKept: (UInt64) -> Bool) -> [UInt64] {
        self.isOverdue = isOverdue
        lastCommandAt = 0
        if record != nil {
            return tokens.allSatisfy(isKept) ? [] : exchange(&tokens, with: [])
        }
        let all = tokens
        let old = bytes.array
        tokens.removeAll(keepingCapacity: true)
        bytes.truncate(to: CommandEnvelope.headBytes)
        var expired: [UInt64] = []
        let span = old.span.bytes
        var reader = ByteReader(offset: CommandEnvelope.headBytes, end: span.byteCount)
        do throws(ByteShortage) {
            for token in all {
                let start = reader.offset
                _ = try reader.takeLengthPrefixed32(span)
                _ = try reader.takeLengthPrefixed32(span)
                if isKept(token) {
                    bytes.append(span.extracting(start..<reader.offset))
                    tokens.append(token)
                } else {
                    expired.append(token)
                }
            }
        } catch {
            invariantFailed("a batch of \(old.count) bytes cannot be read back")
        }
        return expired
    }

    /// Distributes the commands over the parts of a range that was split. Order within a part is
    /// kept.
    func cut(
        into parts: [(bounds: KeyBounds, batch: CommandBatch)], of store: StoreKind,
        by splitter: (any CommandSplitter)?
    ) {
        inlineRecord()
        let bounds = parts.map(\.bounds)
        let span = RawSpan(_unsafeBytes: bytes.bytes)
        var reader = ByteReader(offset: CommandEnvelope.headBytes, end: span.byteCount)
        do throws(ByteShortage) {
            for index in 0..<tokens.count {
                let start = reader.offset
                let key = try reader.takeLengthPrefixed32(span)
                let command = try reader.takeLengthPrefixed32(span)
                let shares = splitter?.cut(
                    span.extracting(command.range), of: store,
                    token: isAbandoned ? nil : tokens[index], into: bounds)
                if let shares {
                    for share in shares { parts[share.part].batch.append(share) }
                    continue
                }
                for (bounds, batch) in parts where bounds.contains(span.extracting(key.range)) {
                    batch.bytes.append(span.extracting(start..<reader.offset))
                    batch.tokens.append(tokens[index])
                    batch.lastCommandAt = 0
                    break
                }
            }
        } catch {
            invariantFailed("a batch of \(bytes.count) bytes cannot be read back")
        }
    }
}
