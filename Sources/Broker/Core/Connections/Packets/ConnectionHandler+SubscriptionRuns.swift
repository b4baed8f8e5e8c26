import Base
import MQTT
import Policy

/// Lets the consecutive SUBSCRIBEs of a session share one commit, and likewise its
/// UNSUBSCRIBEs. A gateway sends thousands at once, and each would wait for a sync of its own.
extension ConnectionHandler {
    /// A run takes no further packet beyond this, which bounds the replays that share the client.
    private static var runFiltersMax: Int { 32 }

    /// Handles the packets that begin at `start`, and returns the offset after them. Returns nil
    /// if the first one must be handled by itself.
    @inline(never)
    func passSubscriptionRun(
        _ first: FixedHeader, _ start: Int, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Int? {
        guard mayJoinSubscriptionChanges(session),
            header(at: start + first.totalSize, like: first, bytes, session) != nil
        else { return nil }
        var (offset, run) = (start, SubscribeTask?.none)
        var seen: Set<[UInt8]> = []
        while run?.entries.count ?? 0 < Self.runFiltersMax,
            let header = header(at: offset, like: first, bytes, session),
            join(header, bytes, to: &run, &seen, session)
        {
            offset += header.totalSize
            services.metrics[.packetsIn] &+= 1
        }
        guard let run else { return nil }
        services.input.wakeUps.recordRoundTrip(of: session.index, at: services.now)
        run.isSubscribe
            ? subscriptionHandler.startSubscribing(run, session)
            : subscriptionHandler.startUnsubscribing(run, session)
        if session.pointee.flags.contains(.metersInput) {
            services.meterInput(offset - start, session)
        }
        return offset
    }

    /// A callback's verdicts belong to one packet. Under a limit on a rate, the wait for each
    /// commit paces a client, whose filters would otherwise be refused. A feature that CONNACK
    /// has ruled out closes the connection, which the packets before it must not suffer from.
    /// During a replay of retained messages, more replays at once would leave more unfinished.
    /// A quota is reserved for each filter of a commit, also for one that the session has already.
    private func mayJoinSubscriptionChanges(_ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live, session.pointee.access?.isAsked != true,
            session.pointee.flags.isDisjoint(with: [
                .replays,
                .announcedNoWildcards, .announcedNoShares, .announcedNoSubscriptionIDs,
            ])
        else { return false }
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        return [
            settings.totalPersistentSubscribePerSecond, settings.totalTransientSubscribePerSecond,
            settings.totalPersistentUnsubscribePerSecond,
            settings.totalTransientUnsubscribePerSecond,
            settings.totalRetainMatchPerSecond, settings.totalRetainMatchBytesPerSecond,
            settings.totalPersistentSubscriptions, settings.totalSharedSubscriptions,
        ].allSatisfy { $0 == 0 }
    }

    /// Nil unless a whole small packet of the same type begins at `offset`.
    private func header(
        at offset: Int, like first: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) -> FixedHeader? {
        let limit = min(Int(session.pointee.agreed.packetBytesMax), Uploads.bytesMin)
        guard offset < bytes.byteCount,
            case .frame(let header) = FixedHeader.decode(
                bytes, offset: offset, maximumPacketSize: limit),
            header.type == first.type
        else { return nil }
        return header
    }

    /// Returns false, and takes nothing, if the packet would close the connection, has another
    /// Subscription Identifier than the run, or repeats a filter [MQTT-3.8.4-4].
    private func join(
        _ header: FixedHeader, _ bytes: RawSpan, to run: inout SubscribeTask?,
        _ seen: inout Set<[UInt8]>,
        _ session: SessionHandle
    ) -> Bool {
        func task(_ packetID: UInt16, subscriptionID: UInt32) -> SubscribeTask {
            run?.joined.append((packetID, run?.entries.count ?? 0))
            let task =
                run
                ?? SubscribeTask(
                    session: session.ref, packetID: packetID,
                    isSubscribe: header.type == .subscribe,
                    subscriptionID: subscriptionID)
            run = task
            return task
        }
        let most = services.tenants[session.pointee.tenant].pointee.settings.filtersPerPacketMax
        func areNewAndValid(count: Int, _ next: (inout Int) -> ByteRange?) -> Bool {
            var position = 0
            while let filter = next(&position) {
                guard (try? TopicFilter.parse(bytes, filter, .protocolLimits)) != nil,
                    seen.insert(bytes.array(filter)).inserted
                else { return false }
            }
            return count <= most
        }
        let options = decodeOptions(session)
        if header.type == .subscribe {
            guard let packet = try? SubscribePacket.decode(header, bytes, options),
                run?.subscriptionID ?? packet.subscriptionID == packet.subscriptionID,
                areNewAndValid(count: packet.entryCount, { packet.next(bytes, &$0)?.filter })
            else { return false }
            let task = task(packet.packetID, subscriptionID: packet.subscriptionID)
            _ = subscriptionHandler.add(packet, bytes, to: task, session)
        } else {
            guard let packet = try? UnsubscribePacket.decode(header, bytes, options),
                areNewAndValid(count: packet.entryCount, { packet.next(bytes, &$0) })
            else {
                return false
            }
            _ = subscriptionHandler.add(
                packet, bytes, to: task(packet.packetID, subscriptionID: 0), session)
        }
        return true
    }
}
