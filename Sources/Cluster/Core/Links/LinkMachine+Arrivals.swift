import Base

/// The receive path. A block arrives either on one of this loop's connections, or by mail from the
/// loop that owns the connection.
///
/// ```
///   mail between loops:  operation u8 | body
///     1 block     node u64, worker u16, incarnation u64, stream u64,
///                 number u64 (0: best effort), ingress worker u16, connection u64, bytes
///     2 confirm   connection u64, worker u16, number u64
///     3 forgotten connection u64
/// ```
extension LinkMachine {
    /// Handles bytes received on a connection. Returns the number of bytes consumed.
    package func received(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
        let connection = connections[pointer: slot]
        connection.pointee.lastReceivedAt = now
        var offset = 0
        while offset < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            let size: Int
            switch connection.pointee.phase {
            case .opening, .ending:
                reportEvents()
                return bytes.count
            case .handshake:
                size =
                    connection.pointee.isOutgoing ? readWelcome(slot, rest) : readHello(slot, rest)
            case .open: size = readFrame(slot, rest)
            }
            if size == 0 { break }
            offset += size
        }
        reportEvents()
        return offset
    }

    /// Handles one frame and returns its size. Returns 0 if the bytes must be presented again
    /// later.
    private func readFrame(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
        let limit = options.blockBytesMax + LinkFrame.blockHeadSize
        switch LinkFrame.parse(bytes, bytesMax: limit) {
        case .incomplete: return 0
        case .damaged: break
        case .whole(let frame, let size):
            let body = UnsafeRawBufferPointer(rebasing: bytes[frame.body])
            let isOutgoing = connections[pointer: slot].pointee.isOutgoing
            switch (frame.kind, isOutgoing) {
            case (.beat, _): return size
            case (.begin, false):
                connections[pointer: slot].pointee.stream = frame.number
                return size
            case (.block, false) where connections[pointer: slot].pointee.stream > 0:
                if frame.number == 0 { break }
                return take(slot, frame, body) ? size : 0
            case (.bestEffort, false): return take(slot, frame, body) ? size : 0
            case (.confirm, true):
                guard confirm(slot, frame) else { break }
                return size
            case (.forgotten, true):
                restartStream(slot)
                return size
            case (.begin, true), (.block, _), (.bestEffort, true), (.confirm, false),
                (.forgotten, false):
                break
            }
        }
        hangUp(slot, .damaged)
        return bytes.count
    }

    // MARK: Responses to sent blocks

    private func confirm(_ slot: Int32, _ frame: LinkFrame) -> Bool {
        let peer = peers[pointer: connections[pointer: slot].pointee.peer]
        let before = peer.pointee.queue.byteCount
        guard peer.pointee.queue.confirm(frame.worker, frame.number) else { return false }
        unconfirmed -= before - peer.pointee.queue.byteCount
        return true
    }

    /// Handles a peer that is alive but has lost its state for this stream. It is treated like a
    /// restarted peer.
    private func restartStream(_ slot: Int32) {
        let index = connections[pointer: slot].pointee.peer
        let peer = peers[pointer: index]
        dropUnconfirmed(index)
        let (node, incarnation) = (peer.pointee.node, peer.pointee.incarnation)
        hangUp(slot, .replaced)
        events.append(.ended(node, incarnation))
    }

    // MARK: Received blocks

    /// Handles a block received on one of this loop's connections. Returns false if it must wait
    /// because the destination loop is backlogged.
    private func take(
        _ slot: Int32, _ frame: LinkFrame, _ body: UnsafeRawBufferPointer
    ) -> Bool {
        let connection = connections[pointer: slot]
        let arrival = Arrival(
            sender: connection.pointee.sender, incarnation: connection.pointee.incarnation,
            stream: connection.pointee.stream, number: frame.number,
            ingress: LinkArrivals.Ingress(
                worker: identity.address.worker, key: connection.pointee.key))
        if frame.worker == identity.address.worker {
            take(arrival, body)
            return true
        }
        guard port.hasLoop(frame.worker) else {
            misaddressed(slot, frame)
            return true
        }
        if port.mailBacklog(to: frame.worker) > options.mailBacklogMax {
            if frame.kind == .bestEffort { return true }
            wait(slot, for: frame.worker)
            return false
        }
        counters.forwarded += 1
        control.removeAll()
        arrival.encode(into: &control)
        port.mail(control.bytes, body, to: frame.worker)
        return true
    }

    /// Discards a block addressed to a loop that does not exist. The block is acknowledged, so that
    /// the sender does not stall.
    private func misaddressed(_ slot: Int32, _ frame: LinkFrame) {
        let connection = connections[pointer: slot]
        if frame.kind == .block { confirm(connection.pointee.key, frame.worker, frame.number) }
        if connection.pointee.hasReportedMisaddressing { return }
        connection.pointee.hasReportedMisaddressing = true
        events.append(.misaddressed(from: connection.pointee.sender, to: frame.worker))
    }

    private func wait(_ slot: Int32, for worker: WorkerIndex) {
        let connection = connections[pointer: slot]
        connection.pointee.waitsFor = worker
        port.pauseReading(connection.pointee.key)
        waiting.append(slot)
    }

    func resumeWaiting() {
        waiting.removeAll { slot in
            let connection = connections[pointer: slot]
            guard let worker = connection.pointee.waitsFor,
                port.mailBacklog(to: worker) <= options.mailBacklogMax / 2
            else { return false }
            connection.pointee.waitsFor = nil
            connection.pointee.lastReceivedAt = now
            port.resumeReading(connection.pointee.key)
            return true
        }
    }

    /// Handles a block addressed to this loop, whether it arrived directly or by mail.
    private func take(_ arrival: Arrival, _ body: UnsafeRawBufferPointer) {
        let node = arrival.sender.node
        guard let index = find(node) ?? addProvisionalPeer(arrival) else {
            if arrival.number > 0 { forgotten(arrival.ingress) }
            return
        }
        guard meet(index, arrival.incarnation) else { return }
        if arrival.number > 0 {
            let peer = peers[pointer: index]
            // Acknowledge on the previous connection before switching. Otherwise late duplicates
            // from a dead connection would divert the acknowledgement that the live connection is
            // waiting for.
            if let owing = peer.pointee.arrivals.owing(
                to: arrival.sender.worker, stream: arrival.stream, besides: arrival.ingress)
            {
                confirm(owing)
            }
            let (verdict, senderStream) = peer.pointee.arrivals.note(
                from: arrival.sender.worker, stream: arrival.stream, number: arrival.number,
                through: arrival.ingress)
            if senderStream >= 0 { owe(index, senderStream, body.count) }
            switch verdict {
            case .new: break
            case .repeated:
                counters.repeats += 1
                return
            case .gap: return forgotten(arrival.ingress)
            }
        }
        counters.blocksIn += 1
        counters.bytesIn += UInt64(body.count)
        // Report events first: the owner must learn of a new node epoch before receiving its
        // blocks, and may remove the peer in response.
        reportEvents()
        guard find(node) != nil else { return }
        port.deliver(body, from: arrival.sender)
    }

    /// Adds a provisional peer. The loop that accepted the connection already knows the node, so
    /// `setPeer` will soon be called on this loop too.
    private func addProvisionalPeer(_ arrival: Arrival) -> Int32? {
        guard arrival.number == 1, let index = addPeer(arrival.sender.node) else { return nil }
        peers[pointer: index].pointee.provisionalDeadline = now + options.provisionalPeerTime
        hasProvisionalPeers = true
        due(now + options.provisionalPeerTime)
        return index
    }

    // MARK: Acknowledgements

    private func owe(_ index: Int32, _ senderStream: Int, _ count: Int) {
        let peer = peers[pointer: index]
        owedBytes += count
        if peer.pointee.arrivals.owe(senderStream) {
            owed.append((peer.pointee.node, peer.pointee.arrivals.streams[senderStream].sender))
        }
        if confirmDeadline == .distantFuture { confirmDeadline = now + options.lazyConfirmTime }
        if owedBytes >= options.lazyConfirmBytes, owedBytes - count <= options.lazyConfirmBytes {
            confirmDeadline = min(confirmDeadline, now + options.confirmTime)
        }
        if owedBytes >= options.confirmBytes { confirmDeadline = now }
    }

    /// Sends all pending acknowledgements, each on the connection on which its blocks arrived.
    func confirmArrivals() {
        confirmDeadline = .distantFuture
        owedBytes = 0
        for (node, sender) in owed {
            guard let index = find(node) else { continue }
            let peer = peers[pointer: index]
            guard
                let senderStream = peer.pointee.arrivals.streams.firstIndex(where: {
                    $0.sender == sender
                })
            else { continue }
            peer.pointee.arrivals.settle(senderStream)
            confirm(peer.pointee.arrivals.streams[senderStream])
        }
        owed.removeAll(keepingCapacity: true)
    }

    /// Acknowledges one sender's blocks on the connection on which the last one arrived.
    private func confirm(_ senderStream: LinkArrivals.SenderStream) {
        guard senderStream.ingress.worker != identity.address.worker else {
            return confirm(senderStream.ingress.key, identity.address.worker, senderStream.received)
        }
        control.removeAll()
        control.append(LinkMail.confirm.rawValue)
        control.append(bigEndian: senderStream.ingress.key.rawValue)
        control.append(bigEndian: identity.address.worker.rawValue)
        control.append(bigEndian: senderStream.received)
        port.mail(
            control.bytes, UnsafeRawBufferPointer(start: nil, count: 0),
            to: senderStream.ingress.worker)
    }

    private func confirm(_ key: LinkKey, _ worker: WorkerIndex, _ number: UInt64) {
        guard let slot = openSlot(key) else { return }
        // Disconnect a peer that keeps sending but never reads its acknowledgements.
        guard port.takesOutput(key) else { return hangUp(slot, .silent) }
        control.removeAll()
        LinkFrame.append(.confirm, worker: worker, number: number, to: &control)
        say(slot)
    }

    /// Returns the connection's slot if the connection is still open.
    private func openSlot(_ key: LinkKey) -> Int32? {
        let slot = port.slot(of: key)
        return slot >= 0 && connections[pointer: slot].pointee.phase == .open ? slot : nil
    }

    private func forgotten(_ ingress: LinkArrivals.Ingress) {
        guard ingress.worker != identity.address.worker else { return sendForgotten(ingress.key) }
        control.removeAll()
        control.append(LinkMail.forgotten.rawValue)
        control.append(bigEndian: ingress.key.rawValue)
        port.mail(control.bytes, UnsafeRawBufferPointer(start: nil, count: 0), to: ingress.worker)
    }

    private func sendForgotten(_ key: LinkKey) {
        guard let slot = openSlot(key) else { return }
        control.removeAll()
        LinkFrame.append(.forgotten, to: &control)
        say(slot)
        hangUp(slot, .replaced, afterFlush: true)
    }

    // MARK: Mail between the loops of this node

    /// Handles one message that another loop sent with `LinkPort.mail`.
    package func takeMail(_ bytes: UnsafeRawBufferPointer) {
        let span = RawSpan(_unsafeBytes: bytes)
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            switch LinkMail(rawValue: try reader.readUInt8(span)) {
            case .block:
                let arrival = try Arrival(span, &reader)
                take(arrival, UnsafeRawBufferPointer(rebasing: bytes[reader.offset...]))
            case .confirm:
                let key = LinkKey(try reader.readUInt64(span))
                let worker = WorkerIndex(try reader.readUInt16(span))
                confirm(key, worker, try reader.readUInt64(span))
            case .forgotten: sendForgotten(LinkKey(try reader.readUInt64(span)))
            case nil: throw ByteShortage()
            }
            reportEvents()
        } catch {
            invariantFailed("malformed link mail of \(bytes.count) bytes between two loops")
        }
    }
}

/// The operations that the link machines of one node's loops send to each other. Never leaves the
/// process.
private enum LinkMail: UInt8 {
    case block = 1
    case confirm = 2
    case forgotten = 3
}

/// The header of a received block: everything that the destination loop needs to deduplicate and
/// acknowledge it.
private struct Arrival {
    var sender: WorkerAddress
    var incarnation: LivenessEpoch
    var stream: UInt64
    /// The sequence number, or zero for a best-effort block.
    var number: UInt64
    var ingress: LinkArrivals.Ingress
}

extension Arrival {
    init(_ span: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let node = NodeID(try reader.readUInt64(span))
        sender = WorkerAddress(node: node, worker: WorkerIndex(try reader.readUInt16(span)))
        incarnation = LivenessEpoch(try reader.readUInt64(span))
        stream = try reader.readUInt64(span)
        number = try reader.readUInt64(span)
        let worker = WorkerIndex(try reader.readUInt16(span))
        ingress = LinkArrivals.Ingress(worker: worker, key: LinkKey(try reader.readUInt64(span)))
    }

    func encode(into bytes: inout ByteWriter) {
        bytes.append(LinkMail.block.rawValue)
        bytes.append(bigEndian: sender.node.rawValue)
        bytes.append(bigEndian: sender.worker.rawValue)
        bytes.append(bigEndian: incarnation.rawValue)
        bytes.append(bigEndian: stream)
        bytes.append(bigEndian: number)
        bytes.append(bigEndian: ingress.worker.rawValue)
        bytes.append(bigEndian: ingress.key.rawValue)
    }
}
