import Base

/// What arrives: through a connection of this loop, or through another loop's, by mail.
///
/// ```
///  mail between loops:  operation u8 | body
///    1 block     node u64, worker u16, incarnation u64, stream u64, number u64 (0: passing),
///                door worker u16, connection u64, bytes
///    2 confirm   connection u64, worker u16, number u64
///    3 forgotten connection u64
/// ```
extension LinkMachine {
    /// Bytes of a connection. Returns how many were consumed.
    package func received(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
        let connection = connections[pointer: slot]
        connection.pointee.heardAt = now
        var offset = 0
        while offset < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            let size: Int
            switch connection.pointee.phase {
            case .opening, .ending:
                tell()
                return bytes.count
            case .handshake:
                size =
                    connection.pointee.isOutgoing ? readWelcome(slot, rest) : readHello(slot, rest)
            case .open: size = readFrame(slot, rest)
            }
            if size == 0 { break }
            offset += size
        }
        tell()
        return offset
    }

    /// Returns the size of the frame, or 0 if it must be presented again.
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
            case (.passing, false): return take(slot, frame, body) ? size : 0
            case (.confirm, true):
                guard confirm(slot, frame) else { break }
                return size
            case (.forgotten, true):
                beginAnew(slot)
                return size
            case (.begin, true), (.block, _), (.passing, true), (.confirm, false),
                (.forgotten, false):
                break
            }
        }
        hangUp(slot, .damaged)
        return bytes.count
    }

    // MARK: What we sent

    private func confirm(_ slot: Int32, _ frame: LinkFrame) -> Bool {
        let peer = peers[pointer: connections[pointer: slot].pointee.peer]
        let before = peer.pointee.queue.byteCount
        guard peer.pointee.queue.confirm(frame.worker, frame.number) else { return false }
        unconfirmed -= before - peer.pointee.queue.byteCount
        return true
    }

    /// The peer lives, but knows nothing of what we sent before: as if it were a new one.
    private func beginAnew(_ slot: Int32) {
        let index = connections[pointer: slot].pointee.peer
        let peer = peers[pointer: index]
        dropUnconfirmed(index)
        let (node, incarnation) = (peer.pointee.node, peer.pointee.incarnation)
        hangUp(slot, .replaced)
        events.append(.ended(node, incarnation))
    }

    // MARK: What they sent

    /// A block came through a connection of this loop. False if it must wait for another loop.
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
            if frame.kind == .passing { return true }
            wait(slot, for: frame.worker)
            return false
        }
        counters.forwarded += 1
        control.removeAll()
        arrival.encode(into: &control)
        port.mail(control.bytes, body, to: frame.worker)
        return true
    }

    /// A loop that we do not have takes nothing: confirmed, so that the sender goes on.
    private func misaddressed(_ slot: Int32, _ frame: LinkFrame) {
        let connection = connections[pointer: slot]
        if frame.kind == .block { confirm(connection.pointee.key, frame.worker, frame.number) }
        if connection.pointee.isMisaddressingTold { return }
        connection.pointee.isMisaddressingTold = true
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
            connection.pointee.heardAt = now
            port.resumeReading(connection.pointee.key)
            return true
        }
    }

    /// A block for this loop, whatever way it came.
    private func take(_ arrival: Arrival, _ body: UnsafeRawBufferPointer) {
        let node = arrival.sender.node
        guard let index = find(node) ?? addUnset(arrival) else {
            if arrival.number > 0 { forgotten(arrival.ingress) }
            return
        }
        guard meet(index, arrival.incarnation) else { return }
        if arrival.number > 0 {
            let peer = peers[pointer: index]
            // Late repeats of a dead connection would take the confirmation along that the living
            // one waits for: each door hears of what it brought.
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
        // The owner learns of a new life before it hears of it, and may want none of it.
        tell()
        guard find(node) != nil else { return }
        port.deliver(body, from: arrival.sender)
    }

    /// The node was set on the loop that let it in, and will be here soon.
    private func addUnset(_ arrival: Arrival) -> Int32? {
        guard arrival.number == 1, let index = addPeer(arrival.sender.node) else { return nil }
        peers[pointer: index].pointee.unsetDeadline = now + options.unsetTime
        hasUnset = true
        due(now + options.unsetTime)
        return index
    }

    // MARK: Confirming

    private func owe(_ index: Int32, _ senderStream: Int, _ count: Int) {
        let peer = peers[pointer: index]
        owedBytes += count
        if peer.pointee.arrivals.owe(senderStream) {
            owed.append((peer.pointee.node, peer.pointee.arrivals.streams[senderStream].sender))
        }
        if confirmDeadline == .distantFuture { confirmDeadline = now + options.confirmTime }
        if owedBytes >= options.confirmBytes { confirmDeadline = now }
    }

    /// Confirms what has arrived since the last time, each through the door that it came by.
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

    /// Confirms through the lane's door what has arrived.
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
        // Who sends and never reads what we answer is cut off.
        guard port.takesOutput(key) else { return hangUp(slot, .silent) }
        control.removeAll()
        LinkFrame.append(.confirm, worker: worker, number: number, to: &control)
        say(slot)
    }

    /// The connection if it is still good for something.
    private func openSlot(_ key: LinkKey) -> Int32? {
        let slot = port.slot(of: key)
        return slot >= 0 && connections[pointer: slot].pointee.phase == .open ? slot : nil
    }

    private func forgotten(_ ingress: LinkArrivals.Ingress) {
        guard ingress.worker != identity.address.worker else { return sayForgotten(ingress.key) }
        control.removeAll()
        control.append(LinkMail.forgotten.rawValue)
        control.append(bigEndian: ingress.key.rawValue)
        port.mail(control.bytes, UnsafeRawBufferPointer(start: nil, count: 0), to: ingress.worker)
    }

    private func sayForgotten(_ key: LinkKey) {
        guard let slot = openSlot(key) else { return }
        control.removeAll()
        LinkFrame.append(.forgotten, to: &control)
        say(slot)
        hangUp(slot, .replaced, afterFlush: true)
    }

    // MARK: Mail between the loops of this node

    /// One piece of mail that `LinkPort.mail` took on another loop.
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
            case .forgotten: sayForgotten(LinkKey(try reader.readUInt64(span)))
            case nil: throw ByteShortage()
            }
            tell()
        } catch {
            invariantFailed("malformed link mail of \(bytes.count) bytes between two loops")
        }
    }
}

/// What the links of two loops of a node say to each other. Never leaves the process.
private enum LinkMail: UInt8 {
    case block = 1
    case confirm = 2
    case forgotten = 3
}

/// A block on its way to its loop, with everything that this loop judges it by.
private struct Arrival {
    var sender: WorkerAddress
    var incarnation: LivenessEpoch
    var stream: UInt64
    /// Zero for passing blocks.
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
