import Base

/// Handles received datagrams.
///
/// ```
///   head (GossipHead) | body by kind | updates to the end (NewsFormat)
///
///   ping         node u64: the target; 0 for any node at this address
///   pingRequest  node u64 | its address
///   ack, nack    node u64: the probed node
///   refusal      reason u8, and no updates
/// ```
extension MembershipMachine {
    /// The body of a datagram.
    private struct Body {
        var node = NodeID(0)
        var address = MemberAddress.unknown
        var reason: RefusalReason?
        var update: [GossipUpdate] = []
    }

    package mutating func receive(
        _ bytes: RawSpan, from address: MemberAddress, _ now: Instant, _ wallTime: WallTime
    ) {
        guard phase != .superseded, phase != .ended else { return }
        counters.datagramsIn += 1
        counters.bytesIn += UInt64(bytes.byteCount)
        guard let (head, body) = read(bytes, from: address, now) else { return }
        if let reason = body.reason { return warn(.refused(reason, by: address), now) }
        let wasDead = table.find(head.node)?.state == .dead
        // Apply the updates before handling the request, so that the response can carry this node's
        // refutation.
        for piece in body.update {
            switch piece {
            case .member(let memberUpdate): hear(memberUpdate, now)
            case .metadataEntry(let metadataEntry, let node, let epoch):
                hear(metadataEntry, of: node, epoch: epoch, now, wallTime)
            }
        }
        // An update may just have shown that a newer process has this node's ID.
        guard phase != .superseded else { return }
        // A member that was considered dead is back. Exchange state, so that both sides catch up.
        if wasDead, now >= nextRejoinExchange {
            actions.append(.exchange(with: address))
            nextRejoinExchange = now + options.seedInterval
        }
        switch head.kind {
        case .ping:
            guard body.node == own.node || body.node.rawValue == 0 else {
                // The ping is for another node that had this address before.
                counters.refused += 1
                return
            }
            // If the prober does not consider this node alive, include the refutation in the ack,
            // even if it was already broadcast.
            let isDoubted = body.update.contains { update in
                if case .member(let said) = update {
                    said.node == own.node && said.state != .alive
                } else {
                    false
                }
            }
            let memberUpdate = own
            send(.ack, head.number, to: address, head.node) {
                $0.append(bigEndian: memberUpdate.node.rawValue)
                if isDoubted { GossipUpdateFormat.encode(memberUpdate, into: &$0) }
            }
        case .pingRequest:
            relay(head, from: address, target: body.node, at: body.address, now)
        case .ack: acked(head, about: body.node)
        case .nack: nacked(head)
        case .update, .refusal, .exchangeOpen, .exchangeResponse, .exchangeRest: break
        }
    }

    private mutating func read(
        _ bytes: RawSpan, from address: MemberAddress, _ now: Instant
    ) -> (GossipHead, Body)? {
        var reader = ByteReader(bytes)
        let head = admit(bytes, reader: &reader, from: address, wasContactedByUs: false, now)
        guard let head, !head.kind.isForStream else { return nil }
        do throws(ByteShortage) {
            let body = try Self.readBody(head.kind, bytes, reader: &reader)
            // Ignore another process with this node's ID, and echoes of this node's own messages.
            if head.node == own.node, body.reason == nil {
                counters.refused += 1
                return nil
            }
            return (head, body)
        } catch {
            counters.malformed += 1
            return nil
        }
    }

    private static func readBody(
        _ kind: GossipKind, _ bytes: RawSpan, reader: inout ByteReader
    ) throws(ByteShortage) -> Body {
        var body = Body()
        switch kind {
        case .ping, .ack, .nack: body.node = NodeID(try reader.readUInt64(bytes))
        case .pingRequest:
            body.node = NodeID(try reader.readUInt64(bytes))
            body.address = try MemberAddress(bytes, reader: &reader)
        case .refusal:
            body.reason = RefusalReason(rawValue: try reader.readUInt8(bytes))
            guard body.reason != nil, reader.isAtEnd else { throw ByteShortage() }
        case .update: break
        case .exchangeOpen, .exchangeResponse, .exchangeRest: throw ByteShortage()
        }
        while !reader.isAtEnd {
            body.update.append(try GossipUpdateFormat.decode(bytes, reader: &reader))
        }
        return body
    }

    /// Parses the header and checks that the sender has a common version and the same cluster ID. A
    /// node without a cluster ID adopts that of a peer that it contacted itself or already knows as
    /// a member.
    mutating func admit(
        _ bytes: RawSpan, reader: inout ByteReader, from address: MemberAddress,
        wasContactedByUs: Bool,
        _ now: Instant
    ) -> GossipHead? {
        guard let versions = GossipHead.versions(of: bytes) else {
            counters.malformed += 1
            return nil
        }
        guard options.versions.common(with: versions) != nil else {
            counters.refused += 1
            warn(.incompatible(versions, at: address), now)
            return nil
        }
        guard let head = try? GossipHead(bytes, reader: &reader),
            (options.versions.oldest...options.versions.newest).contains(head.format)
        else {
            counters.malformed += 1
            return nil
        }
        if head.kind == .refusal || head.cluster == cluster || head.cluster == .none { return head }
        if cluster == .none {
            if wasContactedByUs || table.find(head.node)?.state.isPresent == true {
                cluster = head.cluster
                actions.append(.tell(.joined(cluster)))
            }
            return head
        }
        counters.refused += 1
        warn(.otherCluster(head.cluster, at: address), now)
        if !head.kind.isForStream { refuse(head, .otherCluster, to: address) }
        return nil
    }

    /// Sends a rejection. It is no longer than the message that caused it, so this node cannot be
    /// used to amplify a flood.
    private mutating func refuse(
        _ head: GossipHead, _ reason: RefusalReason, to address: MemberAddress
    ) {
        actions.append(.send(refusal(head, reason), to: address))
        counters.datagramsOut += 1
    }

    func refusal(_ head: GossipHead, _ reason: RefusalReason) -> [UInt8] {
        var writer = ByteWriter(capacity: GossipHead.byteCount + 1)
        self.head(.refusal, head.number, for: nil).encode(into: &writer)
        writer.append(reason.rawValue)
        return writer.array
    }
}
