import Base

/// State exchanges (anti-entropy): two nodes compare their member tables, and each takes the
/// other's newer state. Exchanges repair lost gossip, bring a new node up to date, and merge the
/// two sides of a healed partition.
extension MembershipMachine {
    /// What to do with a stream after a message.
    package enum ExchangeStep: Equatable, Sendable {
        /// Send these bytes. Unless `isLast` is true, then wait for the next message.
        case response([UInt8], isLast: Bool)
        /// The exchange is finished.
        case end
    }

    // MARK: Scheduling

    mutating func exchangeNow(_ now: Instant) {
        guard now >= nextExchange else { return }
        let interval = MemberScale.exchangeInterval(
            members: table.presentCount, options.exchangeInterval)
        // Add jitter, so that nodes that started together do not all exchange at the same time.
        nextExchange = now + interval * (75 + random.below(50)) / 100
        let own = own.node
        let partner = table.pick(1, &random) { $0.node != own && $0.state == .alive }
        for record in partner { actions.append(.exchange(with: record.memberUpdate.address)) }
    }

    /// Starts an exchange out of turn, to repair a lost update.
    package mutating func exchangeWithSeed() {
        guard isGossiping, !seeds.isEmpty else { return }
        actions.append(.exchange(with: seeds[random.below(seeds.count)]))
    }

    /// Contacts a seed. While no other member is known, seeds are tried with exponential backoff.
    /// Afterwards only seeds that are not members are tried, in case the cluster was partitioned
    /// and each side has forgotten the other.
    mutating func trySeeds(_ now: Instant) {
        guard now >= nextSeed, !seeds.isEmpty else { return }
        var pause = options.seedIntervalMax
        if table.presentCount <= 1 {
            pause = min(pause, options.seedInterval * (1 << min(seedAttempts / seeds.count, 6)))
            seedAttempts = min(seedAttempts + 1, 1 << 20)
        } else {
            seedAttempts = 0
        }
        nextSeed = now + pause * (75 + random.below(50)) / 100
        let known = table.records.filter(\.state.isPresent).map(\.memberUpdate.address)
        let missing = seeds.filter { !known.contains($0) }
        guard !missing.isEmpty else { return }
        actions.append(.exchange(with: missing[random.below(missing.count)]))
    }

    /// Periodically pings one dead member, so that the two sides of a healed partition find each
    /// other. Also removes members that died or left long ago.
    mutating func probeDeadMembers(_ now: Instant) {
        guard now >= nextHeal else { return }
        nextHeal = now + options.healInterval
        let (healTime, leftTime) = (options.healTime, options.leftTime)
        func isOver(_ record: MemberRecord) -> Bool {
            record.state == .dead && now - record.since >= healTime
                || record.state == .left && now - record.since >= leftTime
        }
        for record in table.records where record.node != own.node && isOver(record) {
            actions.append(.tell(.forgotten(record.node)))
        }
        let own = own.node
        table.removeAll { $0.node != own && isOver($0) }
        for record in table.pick(1, &random, where: { $0.state == .dead }) {
            number &+= 1
            ping(record.memberUpdate, number)
        }
    }

    // MARK: Messages

    /// Returns the first message of an exchange that this node initiates: a digest of its table,
    /// and its own member row.
    package mutating func openExchange() -> [UInt8] {
        counters.exchanges += 1
        var content = ExchangeContent()
        content.digest = table.records.map(Self.digest)
        if let record = table.find(own.node) { content.members = [Self.row(record, since: nil)] }
        return message(.exchangeOpen, content, for: nil)
    }

    /// Handles a state exchange message. `isInitiator` is true if this node initiated the exchange.
    package mutating func receiveExchange(
        _ bytes: RawSpan, from address: MemberAddress, isInitiator: Bool, _ now: Instant,
        _ wallTime: WallTime
    ) -> ExchangeStep {
        guard phase != .superseded, phase != .ended else { return .end }
        var reader = ByteReader(bytes)
        let head = admit(bytes, reader: &reader, from: address, wasContactedByUs: isInitiator, now)
        guard let head else {
            return refusalStep(bytes, isInitiator: isInitiator)
        }
        if head.kind == .refusal {
            let reason = (try? reader.readUInt8(bytes)).flatMap(RefusalReason.init)
            if let reason { warn(.refused(reason, by: address), now) }
            return .end
        }
        if head.node == own.node {
            return handlePeerWithOwnID(head, address, isInitiator: isInitiator, now)
        }
        guard let content = try? ExchangeContent(bytes, reader: &reader) else {
            counters.malformed += 1
            return .end
        }
        switch (head.kind, isInitiator) {
        case (.exchangeOpen, false):
            guard greet(content.members, of: head, now, wallTime) else {
                return .response(refusal(head, .duplicateNode), isLast: true)
            }
            return .response(respond(content, to: head), isLast: false)
        case (.exchangeResponse, true):
            merge(content.members, from: head.node, now, wallTime)
            guard !content.digest.isEmpty else { return .end }
            return .response(rest(content.digest, to: head), isLast: true)
        case (.exchangeRest, false):
            merge(content.members, from: head.node, now, wallTime)
            return .end
        default:
            counters.malformed += 1
            return .end
        }
    }

    /// Handles a rejected message. Responds with the reason if the other side initiated the
    /// exchange and the reason is known.
    private func refusalStep(_ bytes: RawSpan, isInitiator: Bool) -> ExchangeStep {
        guard !isInitiator, let versions = GossipHead.versions(of: bytes) else { return .end }
        guard options.versions.common(with: versions) != nil else {
            return .response(refusal(head(.refusal, 0, for: nil), .incompatible), isLast: true)
        }
        var reader = ByteReader(bytes)
        guard let head = try? GossipHead(bytes, reader: &reader), head.cluster != cluster else {
            return .end
        }
        return .response(refusal(head, .otherCluster), isLast: true)
    }

    /// Handles a peer with this node's ID. It is either this very process (its own address is among
    /// the seeds), or another process with a copy of its data directory.
    private mutating func handlePeerWithOwnID(
        _ head: GossipHead, _ address: MemberAddress, isInitiator: Bool, _ now: Instant
    ) -> ExchangeStep {
        if head.number == token { return .end }
        let isSuperseded = head.epoch > own.epoch
        if isSuperseded { phase = .superseded }
        warn(.ownNodeTaken(by: address, isSuperseded: isSuperseded), now)
        return isInitiator || isSuperseded
            ? .end : .response(refusal(head, .duplicateNode), isLast: true)
    }

    /// Merges the initiator's own member row. Returns false if a live process at another address
    /// has the same node ID and epoch.
    private mutating func greet(
        _ rows: [MemberRow], of head: GossipHead, _ now: Instant, _ wallTime: WallTime
    ) -> Bool {
        guard let row = rows.first, row.memberUpdate.node == head.node else { return true }
        merge([row], from: head.node, now, wallTime)
        guard let known = table.find(head.node)?.memberUpdate else { return true }
        return known.epoch != row.memberUpdate.epoch || !known.state.isPresent
            || known.address == row.memberUpdate.address
    }

    private func message(
        _ kind: GossipKind, _ content: ExchangeContent, for other: MemberUpdate?
    ) -> [UInt8] {
        var writer = ByteWriter(capacity: 4_096)
        head(kind, token, for: other).encode(into: &writer)
        content.encode(into: &writer)
        return writer.array
    }

    private static func digest(_ record: MemberRecord) -> DigestRow {
        DigestRow(
            node: record.node, rank: record.memberUpdate.rank, metadata: record.metadata.complete)
    }

    /// Builds the response: the rows that the initiator lacks, and a digest row for each member for
    /// which the initiator has newer state.
    private func respond(_ content: ExchangeContent, to head: GossipHead) -> [UInt8] {
        var theirs: [NodeID: DigestRow] = [:]
        for row in content.digest { theirs[row.node] = row }
        var response = ExchangeContent()
        for record in table.records {
            let ours = Self.digest(record)
            guard let row = theirs[record.node] else {
                if record.state.isPresent { response.members.append(Self.row(record, since: nil)) }
                continue
            }
            if Self.knowsMore(ours, than: row) {
                response.members.append(Self.row(record, since: row))
            }
            if Self.knowsMore(row, than: ours) { response.digest.append(ours) }
        }
        for row in content.digest where row.rank.state.isPresent && table.index(of: row.node) == nil
        {
            let unknown = MemberRank(epoch: LivenessEpoch(0), incarnation: 0, state: .alive)
            response.digest.append(DigestRow(node: row.node, rank: unknown, metadata: .none))
        }
        return message(.exchangeResponse, response, for: table.find(head.node)?.memberUpdate)
    }

    private func rest(_ wanted: [DigestRow], to head: GossipHead) -> [UInt8] {
        var rest = ExchangeContent()
        for row in wanted {
            guard let record = table.find(row.node) else { continue }
            rest.members.append(Self.row(record, since: row))
        }
        return message(.exchangeRest, rest, for: table.find(head.node)?.memberUpdate)
    }

    private static func knowsMore(_ one: DigestRow, than other: DigestRow) -> Bool {
        one.rank > other.rank || one.rank.epoch == other.rank.epoch && one.metadata > other.metadata
    }

    private static func row(_ record: MemberRecord, since row: DigestRow?) -> MemberRow {
        MemberRow(
            memberUpdate: record.memberUpdate,
            metadata: record.metadata.page(
                since: row?.metadata ?? .none, epoch: row?.rank.epoch ?? LivenessEpoch(0)))
    }

    /// Applies the peer's newer state and queues it for broadcast. A node that has just joined does
    /// not rebroadcast it, because the other members already have it.
    private mutating func merge(
        _ rows: [MemberRow], from teller: NodeID, _ now: Instant, _ wallTime: WallTime
    ) {
        let wasAlone = table.presentCount <= 1
        let before = update
        for row in rows {
            hear(row.memberUpdate, exchangedBy: teller, now)
            guard row.memberUpdate.node != own.node,
                let index = table.index(of: row.memberUpdate.node),
                table[index].memberUpdate.epoch == row.memberUpdate.epoch
            else { continue }
            if !clock.hear(row.metadata.complete, wallTime) { counters.stampsAhead += 1 }
            let epoch = row.memberUpdate.epoch
            guard table.change(index, { $0.metadata.merge(row.metadata, epoch: epoch) }) else {
                continue
            }
            actions.append(.tell(.metadata(table[index].member)))
        }
        guard wasAlone, table.presentCount > 1 else { return }
        update = before
        broadcastOwnState()
        // Exchange again soon: a node that joined at the same time may be missing from the received
        // table, and does not know this node either.
        nextExchange = min(nextExchange, now + options.seedInterval * 2)
    }
}
