import Base
import RangeAPI

/// Splits the range. A split point is always a bucket boundary.
///
/// A shared body is stored in the lowest bucket among its receivers. The right half may therefore
/// need bodies from the left half, but never the reverse. Those bodies are copied to the first
/// bucket of the right half, and the rows that refer to them are not rewritten. Instead, a marker
/// row at that bucket redirects every reference to a lower bucket to the marker's bucket.
/// ```
///   marker: bucket u16 | 0        value: version u8
/// ```
extension InboxMachine {
    static let markerArea: UInt8 = 0

    package func splitKey(near key: [UInt8]) -> [UInt8]? {
        let high = key.first ?? 0
        let low = key.count > 1 ? key[1] : 0
        let bucket = Int(high) << 8 | Int(low)
        let cut = key.count > 2 ? bucket + 1 : bucket
        return cut == 0 || cut > 0xFFFF ? nil : InboxKeys.bucketStart(UInt16(cut))
    }

    package var largestRecordBytes: Int { max(queueTotals.largest.bytes, streams.largestBytes) }
    package var trimmedBytes: UInt64 { streams.deletedBytes }

    package var size: RangeSize {
        let records = UInt64(sessions.count * MemoryLayout<Session>.stride)
        let entries = queueTotals.messages * UInt64(MemoryLayout<SessionQueue.Entry>.stride)
        return RangeSize(
            bytes: records + entries + UInt64(queueTotals.storedBytes) + bodies.byteCount
                + streams.bytes + UInt64(delayedBytes),
            keys: UInt64(sessions.count))
    }

    package var middleKey: [UInt8]? {
        // Client IDs are hashed, so evenly spaced buckets are a fair sample.
        let stride = max(1, sessions.count / InboxLimits.middleSamples)
        return middleKey(stride: stride) ?? (stride > 1 ? middleKey(stride: 1) : nil)
    }

    /// Queues are weighed in messages and streams in bytes. This many bytes weigh as one message.
    private static var streamBytesPerMessage: Int { 256 }

    /// Weighs one occupied bucket in every `stride`, by its records and queued messages.
    private func middleKey(stride: Int) -> [UInt8]? {
        var weights: [(bucket: Int, weight: Int)] = []
        var total = 0
        var next = 0
        while let bucket = sessions.firstOccupiedBucket(from: next) {
            var weight = 0
            sessions.forEach(inBucket: bucket) {
                weight += 1 + Int(backlog($0).messages)
                weight +=
                    Int(sessions[$0].pointee.extras?.stream?.bytes ?? 0)
                    / Self.streamBytesPerMessage
                weight += sessions[$0].pointee.extras?.delayed?.count ?? 0
            }
            weights.append((bucket, weight))
            total += weight
            next = bucket + stride
        }
        guard weights.count > 1 else { return nil }
        var left = 0
        for one in weights.dropLast() {
            left += one.weight
            if left * 2 >= total { return InboxKeys.bucketStart(UInt16(one.bucket + 1)) }
        }
        return InboxKeys.bucketStart(UInt16(weights[weights.count - 1].bucket))
    }

    /// Returns the bucket that holds a shared body for a session, given the bucket in the stored
    /// reference and the split markers.
    func effectiveBucket(_ bucket: UInt16, of session: Int32) -> UInt16 {
        let own = sessions[session].pointee.bucket
        let cut = splitBuckets.last { $0 <= own } ?? 0
        return max(bucket, cut)
    }

    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let right = beginSplit(at: key, output: output)
        _ = continueSplit(steps: .max, output: output)
        return right
    }

    package func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        bodies.finishLoading()
        let cut = key.count >= 2 ? Int(key[0]) << 8 | Int(key[1]) : 0
        owners.earlyPushes.sendAll(output.sendBuffer)
        let right = InboxMachine(options: options)
        right.time = time
        right.epochMax = epochMax
        right.leaderTerm = leaderTerm
        right.splitBuckets = Array(Set(splitBuckets.filter { Int($0) >= cut } + [UInt16(cut)]))
            .sorted()
        splitBuckets.removeAll { Int($0) >= cut }
        putMarker(UInt16(cut), output)
        (right.firstBucket, right.endBucket) = (UInt16(cut), endBucket)
        endBucket = UInt16(cut)
        right.inheritFences(fences, output)
        split.move = InboxSplit.Move(to: right, cut: UInt16(cut))
        return right
    }

    package func continueSplit(steps: Int, output: MachineOutput) -> Bool {
        guard let move = split.move else { return true }
        var left = steps
        while let bucket = sessions.firstOccupiedBucket(from: move.nextBucket) {
            guard left > 0 else { return false }
            // Collect the indices first, because moving a record changes the table.
            var indices: [Int32] = []
            sessions.forEach(inBucket: bucket) { indices.append($0) }
            for index in indices { left -= moveRecord(index, move, output) }
            move.nextBucket = bucket + 1
        }
        while move.nextOwner < owners.cellCount {
            guard left > 0 else { return false }
            if owners.isUsed(move.nextOwner) { moveOwner(move.nextOwner, move, output) }
            move.nextOwner += 1
            left -= 1
        }
        split.move = nil
        sessions.freeEmptyBuckets()
        copyBodies(move.copies, output)
        for read in move.completedReads {
            completeRead(read.token, values: read.values, output: output)
        }
        return true
    }

    private func putMarker(_ cut: UInt16, _ output: MachineOutput) {
        key.removeAll()
        key.append(bigEndian: cut)
        key.append(Self.markerArea)
        beginValue()
        put(output)
    }

    /// Moves a record to the right half, and returns the number of steps that it took.
    private func moveRecord(_ index: Int32, _ move: InboxSplit.Move, _ output: MachineOutput) -> Int
    {
        let right = move.right
        if let log = sessions[index].pointee.extras?.stream {
            notifyTails(of: log, output)
            streams.remove(log)
            right.streams.add(log)
            CoverageMark.streamMovedInSplit.reach()
        }
        let kind = sessions[index].pointee.kind
        let tenant = tenants.name(sessions[index].pointee.tenant)
        var connection: SessionConnection?
        if sessions[index].pointee.isConnected {
            connection = connections[pointer: sessions[index].pointee.connection].pointee
        }
        let hasWork = (sessions[index].pointee.extras?.workPosition ?? -1) >= 0
        setKind(index, .residue)
        setAttached(index, nil)
        dropWork(index)
        // An in-flight read completes on the left half, which ignores the result.
        sessions[index].pointee.extras?.isReadingOutbox = false
        if connection?.push != .off { connection?.push = .ready }
        cancelGroupRead(index)
        if let queue = sessions[index].pointee.queue {
            CoverageMark.queueMovedInSplit.reach()
            queue.paged?.loading = .idle
            right.restartsReadsAt = right.leaderTerm == nil ? nil : 0
        }
        if sessions[index].pointee.extras?.handOver != nil {
            closeHandOverStep(index)
            right.restartsReadsAt = right.leaderTerm == nil ? nil : 0
        }
        let count = UInt64(sessions[index].pointee.subscriptionCount)
        subscriptionTotal -= count
        right.subscriptionTotal += count
        countSubscriptions(index, -1)
        let delayed = sessions[index].pointee.extras?.delayed
        if let delayed { countDelayed(-delayed.count, cost: -delayed.cost, of: index) }
        countRecord(index, -1)
        var session = sessions.remove(index)
        tenants.release(session.tenant)
        session.tenant = right.retainTenant(tenant)
        let there = right.sessions.adopt(session)
        let queue = right.sessions[there].pointee.queue
        queue?.move(to: right.queueTotals, right.line(there))
        if let queue { moveBodies(of: queue, move, chargedTo: right.line(there)) }
        right.countSubscriptions(there, 1)
        if let delayed { right.countDelayed(delayed.count, cost: delayed.cost, of: there) }
        right.countRecord(there, 1)
        right.setKind(there, kind)
        right.setAttached(there, connection)
        if hasWork { right.addWork(there) }
        right.schedule(there)
        if right.leaderTerm == nil { right.dropVolatileState(of: there) }
        defer {
            if queue?.paged?.isParked == true { right.packLater(there) }
            right.packQueues()
            packQueues()
        }
        return 1 + Int(count / 4) + Int(queue?.messages ?? 0) / InboxLimits.entriesPerSplitStep
    }

    /// Cancels the leases of the entries that were being read for a group's members.
    private func cancelGroupRead(_ index: Int32) {
        guard let parts = sessions[index].pointee.parts, let leases = parts.leases,
            leases.isReading
        else { return }
        leases.isReading = false
        for read in reads.values where read.parts === parts {
            guard case .group(let entries) = read.purpose else { continue }
            for entry in entries { leases.cancelLease(entry.sequence) }
        }
    }

    /// Makes the entries of a moving session refer to the right half's body table.
    private func moveBodies(
        of queue: SessionQueue, _ move: InboxSplit.Move, chargedTo line: UsageLedger.Line
    ) {
        let (right, cut) = (move.right, move.cut)
        queue.replaceBodies { old in
            let body = bodies[old].pointee
            let there: Int32
            if let known = move.bodies[old] {
                there = known
                right.bodies[there].pointee.count += 1
            } else {
                there = right.bodies.insert(
                    .init(
                        id: body.id, bucket: max(body.bucket, cut), count: 1,
                        byteCount: body.byteCount), chargedTo: line)
                move.bodies[old] = there
                // Both halves hold a reference until the body is copied, even if their entries are
                // removed first. The copy would otherwise be written after its deletion.
                if body.bucket < cut {
                    move.copies.append(BodyCopy(body: old, bucket: cut, right: right, there: there))
                    bodies[old].pointee.count += 1
                    right.bodies[there].pointee.count += 1
                }
            }
            bodies[old].pointee.count -= 1
            if bodies[old].pointee.count == 0 { bodies.remove(old) }
            return there
        }
    }

    /// Removes an owner that belongs to the right half, which inherits it if it is the leader.
    /// Waiting claimants get `notLeader` and retry.
    private func moveOwner(_ owner: Int32, _ move: InboxSplit.Move, _ output: MachineOutput) {
        let number = owners[owner].pointee.tenant
        let tenant = tenants.name(number)
        let bucket = tenant.withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: owners.clientID(owner))
        }
        guard bucket >= move.cut else { return }
        while let (waiter, _) = owners.nextWaiter(owner) {
            output.respond(QueryTicket(waiter.ticket)) {
                ClaimResponse(status: .notLeader).encode(into: &$0)
            }
        }
        if move.right.leaderTerm != nil {
            move.right.inherit(
                SessionName(tenant: tenant, clientID: [UInt8](owners.clientID(owner))),
                principal: [UInt8](owners.principal(owner)),
                owners.address(of: owner), token: owners[owner].pointee.token,
                epoch: owners[owner].pointee.epoch)
        }
        owners.remove(owner)
        tenants.release(number)
    }

    /// Reads bodies in batches. `completeCopy` writes them to the right half.
    private func copyBodies(_ copies: [BodyCopy], _ output: MachineOutput) {
        var rest = copies[...]
        while !rest.isEmpty {
            let slice = Array(rest.prefix(InboxLimits.copiedBodiesPerRead))
            rest = rest.dropFirst(slice.count)
            lastReadToken += 1
            split.copies[lastReadToken] = slice
            output.read(
                lastReadToken,
                keys: slice.map { copy in
                    key.removeAll()
                    let body = bodies[copy.body].pointee
                    InboxKeys.appendBody(&key, bucket: body.bucket, id: body.id)
                    return key.array
                })
        }
    }

    func completeCopy(_ slice: [BodyCopy], _ values: [[UInt8]?], _ output: MachineOutput) {
        for (copy, bytes) in zip(slice, values) {
            if let bytes {
                key.removeAll()
                InboxKeys.appendBody(&key, bucket: copy.bucket, id: bodies[copy.body].pointee.id)
                key.withSpan { output.writes.put(key: $0, value: bytes.span.bytes) }
            }
            releaseBody(copy.body, output)
            copy.right.releaseBody(copy.there, output)
        }
    }
}

/// A body of the left half that the right half needs, and its destination bucket.
struct BodyCopy {
    var body: Int32
    var bucket: UInt16
    /// The right half, and the body's index in its table.
    var right: InboxMachine
    var there: Int32
}
