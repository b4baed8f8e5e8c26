import Base
import Inbox
import KV
import Testing

/// One inbox replica with its own engine. The harness carries out the machine's output.
final class InboxHarness {
    let machine: InboxMachine
    var engine = StoredPairs()
    /// The stored pairs.
    var store: [[UInt8]: [UInt8]] { engine.pairs }
    let output = MachineOutput(sendBuffer: SendBuffer())
    var index: UInt64 = 0
    var now: UInt64
    var term: UInt64 = 1
    var version = VersionRange.supported.newest
    var isLeader = true
    var lastTicket: UInt64 = 0
    /// Query responses by ticket.
    var responses: [UInt64: [UInt8]] = [:]
    /// The messages sent and not yet taken, in order.
    var sent: [(kind: MessageKind, address: WorkerAddress, body: [UInt8])] = []
    /// Pending reads. They complete immediately unless `holdsReads` is set.
    var reads: [MachineRead] = []
    var holdsReads = false
    /// The number of rows that the machine needed when it was rebuilt.
    private(set) var loadedRows = 0

    static let home = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    static let tenant: [UInt8] = Array("acme".utf8)

    init(machine: InboxMachine? = nil, now: UInt64 = 1_000_000, leads: Bool = true) {
        self.now = now
        isLeader = leads
        self.machine =
            machine ?? InboxMachine(options: .init(home: Self.home, hashSeed: 7))
        if machine == nil, leads { lead() }
    }

    var position: ApplyPosition {
        ApplyPosition(
            index: index, time: WallTime(milliseconds: now), version: version, term: term,
            isLeader: isLeader)
    }

    func lead() {
        isLeader = true
        machine.leadershipChanged(position, output: output)
        settle()
    }

    /// Carries out the machine's output until there is none left.
    func settle() {
        while true {
            output.writes.forEach(
                put: { key, value, isNew in
                    #expect(!isNew || engine.pairs[key.array] == nil, "an insert replaces a pair")
                    engine.pairs[key.array] = value.array
                },
                delete: { key in engine.pairs[key.array] = nil })
            for response in output.responses {
                let bytes = Array(output.responseBytes.bytes[response.bytes.range])
                #expect(responses[response.ticket.rawValue] == nil, "a query got two responses")
                responses[response.ticket.rawValue] = bytes
            }
            reads += output.reads
            for block in output.sendBuffer.blocks {
                let isWhole = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                    sent.append((kind, block.address, body.array))
                }
                #expect(isWhole)
                block.bytes.removeAll()
            }
            output.removeAll()
            if holdsReads || reads.isEmpty { return }
            respondToRead()
        }
    }

    private enum SplitError: Error {
        case otherMachine
    }

    /// Splits the range so that `session` is in the new, upper half. Returns that half.
    func split(before session: SessionName) throws -> InboxHarness {
        let bucket = Array(InboxKeys.sessionPrefix(session).prefix(2))
        let key = try #require(machine.splitKey(near: bucket))
        guard let upper = machine.splitOff(at: key, output: output) as? InboxMachine else {
            throw SplitError.otherMachine
        }
        let right = InboxHarness(machine: upper, now: now)
        right.engine = engine
        right.index = index
        settle()
        return right
    }

    func respondToRead() {
        let read = reads.removeFirst()
        let values = MachineRead.collect(read.keys, bytesMax: read.bytesMax) { store[$0] }
        machine.completeRead(read.token, values: values, output: output)
    }

    @discardableResult
    func apply(_ command: InboxCommand) -> [UInt8] { apply(bytes: command.encoded) }

    @discardableResult
    func apply(bytes: [UInt8]) -> [UInt8] {
        index += 1
        machine.apply(bytes.span.bytes, at: position, output: output)
        let result = output.result.array
        #expect(result.count <= RangeLimits.resultBytesMax)
        settle()
        return result
    }

    /// Applies commands as one batch: they share one log entry and have ordinals from 0.
    func applyEntry(_ commands: [InboxCommand]) {
        index += 1
        for (ordinal, command) in commands.enumerated() {
            var position = position
            position.ordinal = UInt32(ordinal)
            machine.apply(command.encoded.span.bytes, at: position, output: output)
            output.result.removeAll()
        }
        settle()
    }

    /// Advances time and runs the work that has become due.
    func pass(seconds: UInt64) {
        now += seconds * 1000
        var rounds = 0
        while machine.nextDue.milliseconds <= now, rounds < 10_000 {
            index += 1
            machine.applyDue(at: position, output: output)
            settle()
            rounds += 1
        }
        #expect(rounds < 10_000, "due work does not finish")
    }

    @discardableResult
    func ask(_ query: InboxQuery) -> UInt64 {
        lastTicket += 1
        machine.query(
            query.encoded.span.bytes, ticket: QueryTicket(lastTicket), output: output)
        settle()
        return lastTicket
    }

    func send(
        _ kind: MessageKind, from address: WorkerAddress = InboxHarness.home,
        _ body: (inout ByteWriter) -> Void
    ) {
        var writer = ByteWriter()
        body(&writer)
        machine.receive(kind, writer.array.span.bytes, from: address, output: output)
        settle()
    }

    /// The messages of one kind sent since the last call, oldest first.
    func take(_ kind: MessageKind) -> [(address: WorkerAddress, body: [UInt8])] {
        let found = sent.filter { $0.kind == kind }.map { ($0.address, $0.body) }
        sent.removeAll { $0.kind == kind }
        return found
    }

    func takePushes() -> [PushMessage.Entry] { takePushMessages().flatMap(\.entries) }

    /// The pushes with their owners, in the order in which they were sent. Shared pushes are
    /// expanded.
    func takePushMessages() -> [PushMessage] {
        var pushes: [PushMessage] = []
        for message in sent {
            message.body.withUnsafeBytes { body in
                if message.kind == .inboxPush, let push = PushMessage.decode(body) {
                    pushes.append(push)
                } else if message.kind == .inboxPushShared {
                    pushes += PushMessage.decodeShared(body) ?? []
                }
            }
        }
        sent.removeAll { $0.kind == .inboxPush || $0.kind == .inboxPushShared }
        return pushes
    }

    func takeOutbox() -> [OutboxReadyMessage] {
        take(.outboxReady).compactMap { message in
            message.body.withUnsafeBytes { OutboxReadyMessage.decode($0) }
        }
    }

    func takeIntents() -> [IntentReadyMessage] {
        take(.intentReady).compactMap { message in
            message.body.withUnsafeBytes { IntentReadyMessage.decode($0) }
        }
    }

    func takeEvictions() -> [OwnerEvictMessage] {
        take(.ownerEvict).compactMap { message in
            message.body.withUnsafeBytes { OwnerEvictMessage.decode($0) }
        }
    }

    func takeDrops() -> [InboxDroppedMessage] {
        take(.inboxDropped).compactMap { message in
            message.body.withUnsafeBytes { InboxDroppedMessage.decode($0) }
        }
    }

    /// Returns a harness whose machine is rebuilt from the stored rows, in key order.
    func rebuilt(isLeader: Bool = false, bounds: KeyBounds = .all) -> InboxHarness {
        let machine = InboxMachine(options: .init(home: Self.home, hashSeed: 99))
        var loadedRows = 0
        for key in store.keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            if bounds.contains(key), let value = store[key] {
                if !key.lexicographicallyPrecedes(machine.nextKeyToLoad) { loadedRows += 1 }
                machine.load(key: key.span.bytes, value: value.span.bytes)
            }
        }
        let other = InboxHarness(machine: machine, now: now)
        other.engine.pairs = store
        other.loadedRows = loadedRows
        other.index = index
        other.term = term
        other.isLeader = isLeader
        return other
    }
}

/// A client that acts as the broker does for a connection: it claims the client ID, attaches and
/// grants credit.
struct TestClient {
    var name: String
    var address = InboxHarness.home
    var token: UInt64 = 1
    var epoch = OwnerEpoch.none
    var incarnation: UInt64 = 0
    var attached = AttachResult()

    init(_ name: String, token: UInt64 = 1) {
        self.name = name
        self.token = token
    }

    var session: SessionName {
        SessionName(tenant: InboxHarness.tenant, clientID: Array(name.utf8))
    }
    var clientID: [UInt8] { Array(name.utf8) }

    func claim(principal: String = "user", binds: Bool = true) -> InboxQuery {
        .claim(
            ClaimQuery(
                session: session, principal: Array(principal.utf8), address: address,
                connectionToken: token, bindsPrincipal: binds))
    }

    /// Performs all steps of a CONNECT. The client ID must have no owner.
    mutating func connect(
        _ host: InboxHarness, cleanStart: Bool = false, expiry: UInt32 = 3600,
        limits: QueueLimits = QueueLimits(messagesMax: 100, bytesMax: 0, policy: .dropNewest),
        will: StoredWill? = nil, sendWindow: UInt16 = .max
    ) throws {
        let ticket = host.ask(claim())
        let response = try #require(host.responses[ticket].flatMap { ClaimResponse.decode($0) })
        #expect(response.status == .ok)
        epoch = response.ownerEpoch
        var command = AttachCommand(
            session: session, principal: Array("user".utf8), ownerEpoch: epoch, address: address,
            connectionToken: token, cleanStart: cleanStart, expirySeconds: expiry, limits: limits,
            sentThrough: response.sentThrough, will: will)
        command.sendWindow = sendWindow
        let result = host.apply(.attach(command))
        attached = try #require(AttachResult.decode(result))
        incarnation = attached.incarnation
    }

    func credit(_ host: InboxHarness, messages: UInt64 = 1000, restarts: Bool = true) {
        host.send(.inboxCredit, from: address) {
            CreditMessage(
                session: session, ownerEpoch: epoch, cursor: 0, restarts: restarts,
                messagesTotal: messages, bytesTotal: 1 << 30
            ).encode(into: &$0)
        }
    }

    @discardableResult
    func disconnect(
        _ host: InboxHarness, _ reason: DetachReason = .connectionLost, expiry: UInt32? = nil,
        sentThrough: UInt64 = 0
    ) -> DetachResult? {
        let result = host.apply(
            .detach(
                DetachCommand(
                    session: session, ownerEpoch: epoch, reason: reason, expirySeconds: expiry,
                    sentThrough: sentThrough)))
        release(host)
        return DetachResult.decode(result)
    }

    func release(_ host: InboxHarness) {
        host.send(.ownerReleased, from: address) {
            OwnerReleasedMessage(session: session, ownerEpoch: epoch).encode(into: &$0)
        }
    }

    @discardableResult
    func acknowledge(
        _ host: InboxHarness, _ sequences: [UInt64], _ kind: AcknowledgementKind = .acknowledged
    ) -> [InboxStatus] {
        let result = host.apply(
            .acknowledge(
                AcknowledgeCommand(
                    tenant: InboxHarness.tenant,
                    items: [
                        .init(
                            clientID: clientID, ownerEpoch: epoch,
                            entries: sequences.map { .init(sequence: $0, kind: kind) })
                    ])))
        return BatchResult.decode(result)?.statuses ?? []
    }

    func receiver(qos: UInt8 = 1, ids: [UInt32] = [], queuesQoS0: Bool = false)
        -> InsertCommand.Receiver
    {
        .init(
            clientID: clientID, incarnation: incarnation,
            options: DeliveryOptions(qos: qos, queuesQoS0: queuesQoS0), subscriptionIDs: ids)
    }
}

extension InboxHarness {
    @discardableResult
    func insert(
        _ text: String, to receivers: [InsertCommand.Receiver], expiry: UInt32? = nil,
        source: OutboxSource? = nil, terms: InsertTerms? = nil
    ) -> [InsertOutcome] {
        let result = apply(
            .insert(
                InsertCommand(
                    tenant: Self.tenant,
                    messages: [
                        .init(
                            record: Array(text.utf8), expirySeconds: expiry, source: source,
                            terms: terms, receivers: receivers)
                    ])))
        return InboxHarness.outcomes(result)
    }

    /// The outcomes in an insert's result. Empty if the insert failed.
    static func outcomes(_ bytes: [UInt8]) -> [InsertOutcome] {
        bytes.withRawSpan { bytes in
            guard let result = InsertResult(bytes) else { return [] }
            return (0..<result.count).map { result[$0] }
        }
    }

    func show(_ client: TestClient) -> SessionSummary? {
        responses[ask(.show(client.session))].flatMap { SessionSummary.decode($0) }
    }
}

func text(_ entries: [PushMessage.Entry]) -> [String] {
    entries.map { $0.flags.owesPubrel ? "pubrel" : String(decoding: $0.record, as: UTF8.self) }
}

/// Stored key-value pairs. The halves of a split share them, just as they share a node's engine.
final class StoredPairs {
    var pairs: [[UInt8]: [UInt8]] = [:]
}
