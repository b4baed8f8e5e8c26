import Base
import Inbox
import KV
import Testing

/// Makes an inbox machine write each kind of result, response and push.
struct InboxScript {
    private struct Client {
        let name: SessionName
        let epoch: OwnerEpoch
        let incarnation: UInt64
    }

    /// A QoS 2 message from the client `c` of `acme` to `a/b`, which expires after a minute.
    static let record =
        [
            "01280a000000003c0000018bcfe568001112131415161718", "00040001000300000000000200000002",
            "61636d65630003612f6201016f6e",
        ].joined().hexDecoded ?? []

    private let transcript = Transcript(
        InboxMachine(options: .init(home: Transcript.home, hashSeed: 7)))
    private let tenant = Array("acme".utf8)
    private let user = Array("user".utf8)
    private let limits = QueueLimits(messagesMax: 100, bytesMax: 65_536, policy: .backpressure)
    private let subscription = StoredSubscription(
        filter: Array("a/#".utf8), options: 0x2E, subscriptionID: 11)

    func run() throws -> [String] {
        let anna = try connect("anna", token: 12)
        let bert = try connect("bert", token: 13)
        try subscribe(anna)
        deliver(to: anna, and: bert)
        try publish(from: anna)
        inspect(anna.name)
        try share()
        try stream(to: anna)
        delay()
        transcript.noteRows()
        try end(anna, bert)
        return transcript.lines
    }

    @discardableResult
    private func apply(_ command: InboxCommand) -> [UInt8] {
        let result = transcript.apply(caseName(command), command.encoded)
        #expect(InboxResult.status(of: result) == .ok, "\(caseName(command))")
        return result
    }

    @discardableResult
    private func ask(_ query: InboxQuery) -> [UInt8] {
        let response = transcript.ask(caseName(query), query.encoded)
        #expect(response.isEmpty || InboxResult.status(of: response) == .ok, "\(caseName(query))")
        return response
    }

    private func caseName(_ value: Any) -> String {
        Mirror(reflecting: value).children.first?.label ?? "\(value)"
    }

    private func connect(_ id: String, token: UInt64) throws -> Client {
        let name = SessionName(tenant: tenant, clientID: Array(id.utf8))
        let claim = ClaimQuery(
            session: name, principal: user, address: Transcript.peer, connectionToken: token,
            bindsPrincipal: true)
        let epoch = try #require(ClaimResponse.decode(ask(.claim(claim)))).ownerEpoch
        let attach = AttachCommand(
            session: name, principal: user, ownerEpoch: epoch, address: Transcript.peer,
            connectionToken: token, cleanStart: false, expirySeconds: 3_600, limits: limits,
            will: StoredWill(delaySeconds: 14, record: Self.record))
        let result = try #require(AttachResult.decode(apply(.attach(attach))))
        let credit = CreditMessage(
            session: name, ownerEpoch: epoch, cursor: 0, restarts: true, messagesTotal: 15,
            bytesTotal: 16_000)
        transcript.send(.inboxCredit, credit.encode)
        return Client(name: name, epoch: epoch, incarnation: result.incarnation)
    }

    private func subscribe(_ client: Client) throws {
        let command = SubscribeCommand(
            session: client.name, ownerEpoch: client.epoch, subscriptions: [subscription])
        let item = try #require(SubscriptionResult.decode(apply(.subscribe(command)))?.items.first)
        let done = CompleteIntentsCommand.Completed(
            number: item.intent, filter: subscription.filter)
        apply(.completeIntents(CompleteIntentsCommand(session: client.name, intents: [done])))
        ask(.resubscribe(command))
        apply(
            .limits(LimitsCommand(session: client.name, ownerEpoch: client.epoch, limits: limits)))
    }

    private func insert(into queues: [(name: SessionName, incarnation: UInt64)], ids: [UInt32] = [])
    {
        let receivers = queues.map {
            InsertCommand.Receiver(
                clientID: $0.name.clientID, incarnation: $0.incarnation,
                options: DeliveryOptions(qos: 2, retain: true), subscriptionIDs: ids)
        }
        let message = InsertCommand.Message(
            record: Self.record, expirySeconds: 60, receivers: receivers)
        apply(.insert(InsertCommand(tenant: tenant, messages: [message])))
    }

    private func deliver(to first: Client, and second: Client) {
        for clients in [[first], [first, second], [first]] {
            insert(into: clients.map { ($0.name, $0.incarnation) }, ids: [11])
        }
        let item = AcknowledgeCommand.Item(
            clientID: first.name.clientID, ownerEpoch: first.epoch,
            entries: [.init(sequence: 1, kind: .pubrecReceived)])
        apply(.acknowledge(AcknowledgeCommand(tenant: tenant, items: [item])))
    }

    private func publish(from client: Client) throws {
        let id = client.name.clientID
        let items = [17, 18].map {
            OutboxPutCommand.Item(
                clientID: id, ownerEpoch: client.epoch, packetID: $0, record: Self.record)
        }
        let result = apply(
            .outboxPut(OutboxPutCommand(tenant: tenant, items: items, options: .isRefusable)))
        let sequence = try #require(OutboxPutResult.decode(result)?.items.first).sequence
        ask(.pendingSources)
        let done = OutboxDoneCommand.Item(clientID: id, sequences: [sequence])
        apply(.outboxDone(OutboxDoneCommand(tenant: tenant, items: [done])))
        ask(.outboxOutcome(client.name, packetID: 17))
        let released = PubrelReceivedCommand.Item(
            clientID: id, ownerEpoch: client.epoch, packetIDs: [17])
        apply(.pubrelReceived(PubrelReceivedCommand(tenant: tenant, items: [released])))
        let api = SessionName(tenant: tenant, clientID: InboxKeys.publisherID(user))
        apply(
            .outboxPublish(
                OutboxPublishCommand(publisher: api, idempotencyKey: [19], record: Self.record)))
        ask(.keyedPublish(api, key: [19]))
    }

    private func inspect(_ name: SessionName) {
        var criteria = SessionCriteria()
        criteria.selector = .all
        criteria.listsSubscriptions = true
        ask(.search(ListQuery(tenant: tenant, cursor: [], limit: 5), criteria))
        ask(.show(name))
        ask(.owner(name))
        ask(.subscriptions(name, skip: 0))
        ask(.progress(ProgressQuery(session: name)))
        ask(.peek(name, from: 2, limit: 1))
        ask(.records(name, from: 2, limit: 1))
        ask(
            .pendingWills(
                tenant: tenant, bucket: InboxKeys.bucket(tenant: tenant, clientID: name.clientID)))
    }

    private func incarnation(of name: SessionName) throws -> UInt64 {
        try #require(SessionSummary.decode(ask(.show(name)))).incarnation
    }

    private func share() throws {
        let id = InboxKeys.groupID(share: "$share", group: [0x67], filter: subscription.filter)
        let group = SessionName(tenant: tenant, clientID: id)
        let member = GroupMemberName.transient(
            Transcript.peer, LivenessEpoch(20), connectionToken: 21)
        let absent = GroupMemberName.stored(user, incarnation: 22)
        for name in [member, absent] {
            apply(.groupJoin(GroupJoinCommand(group: group, member: name, limits: limits)))
        }
        let credit = GroupCreditMessage(
            group: group, member: member, connectionToken: 21, credit: 23)
        transcript.send(.groupCredit, credit.encode)
        insert(into: [(group, try incarnation(of: group))])
        ask(.groups(ListQuery(tenant: tenant, cursor: [], limit: 5)))
        apply(.groupTake(GroupTakeCommand(group: group, member: member, sequences: [1])))
        apply(.groupPresence(GroupPresenceCommand(group: group, hasConnectedMember: true)))
        apply(.groupLeave(GroupLeaveCommand(group: group, member: absent)))
        var declaration = GroupDeclaration(revision: 24)
        declaration.strategy = .topic
        apply(.declareGroup(group, declaration))
        ask(.declaration(group))
    }

    private func stream(to reader: Client) throws {
        let layout = StreamLayout(name: "readings", number: 25, keyLevel: 1, partitions: 1)
        let partition = layout.partition(0, of: tenant)
        var define = DefineStreamCommand(partition, generation: 27)
        define.ageMilliseconds = 3_600_000
        define.bytes = 1 << 20
        define.filters = [subscription.filter]
        apply(.defineStream(define))
        let incarnation = try incarnation(of: partition)
        for _ in 0..<4 { insert(into: [(partition, incarnation)]) }
        ask(.streamTail(StreamTail(partition, offset: 3, worker: Transcript.peer, serial: 28)))
        apply(.purgeStream(PurgeStreamCommand(partition, before: 2, wall: 29)))
        ask(.streamState(partition))
        ask(.streamRead(StreamRead(partition, offset: 4)))
        let cursor = try #require(StreamCursor(layout, at: .last(30), ends: [5]))
        apply(
            .feed(FeedCommand(reader.name, reader.epoch, StoredReplay(subscription, cursor), .open))
        )
        ask(.replays(reader.name))
    }

    private func delay() {
        let command = DelayCommand(
            tenant: tenant, topic: Array("a/b".utf8),
            dueAt: WallTime(milliseconds: 1_700_000_900_000),
            delayMilliseconds: 31_000, envelope: Self.record)
        for _ in 0..<2 { apply(.delay(command)) }
        let query = DelayedQuery(
            command.shard, from: DelayedID(dueAt: 0, number: 0), limit: 1, topicHash: nil)
        let page = DelayedPage.decode(ask(.delayed(query)))
        apply(.cancelDelayed(command.shard, page?.items.map(\.id) ?? []))
    }

    private func end(_ returning: Client, _ deleted: Client) throws {
        let name = returning.name
        apply(
            .detach(
                DetachCommand(
                    session: name, ownerEpoch: returning.epoch, reason: .connectionLost,
                    sentThrough: 3)))
        transcript.send(
            .ownerReleased, OwnerReleasedMessage(session: name, ownerEpoch: returning.epoch).encode)
        ask(.show(name))
        let epoch = try connect("anna", token: 32).epoch
        apply(
            .unsubscribe(
                UnsubscribeCommand(session: name, ownerEpoch: epoch, filters: [subscription.filter])
            ))
        apply(.terminate(TerminateCommand(session: deleted.name, publishesWill: true)))
        apply(.expireTenant(ExpireTenantCommand(tenant: tenant, idleSeconds: 33, firstBucket: 0)))
    }
}
