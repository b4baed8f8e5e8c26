import Base
import Inbox
import KV
import MQTT

/// A declared group with modelled members, which crash at a poison message and are restarted.
///
/// It records each violation of the group's promises: a key is at one member, and in order.
final class GroupModel {
    struct Member {
        let name: [UInt8]
        let token: UInt64
        var held: [UInt64] = []
    }

    let host = InboxHarness()
    let group = SessionName(
        tenant: InboxHarness.tenant,
        clientID: InboxKeys.groupID(share: "$share", group: [0x67], filter: [0x23]))
    private(set) var members: [Member] = []
    private(set) var processed: Set<UInt64> = []
    private(set) var letters: Set<UInt64> = []
    private(set) var deliveries: [UInt64: Int] = [:]
    private(set) var violations: [String] = []
    private var keys: [UInt64: Int] = [:]
    private var lastToken: UInt64 = 0
    private let strategy: GroupStrategy
    private let credit: UInt32
    private var revision: UInt64 = 0

    init(_ strategy: GroupStrategy, deliveriesMax: UInt16, credit: UInt32 = 8) {
        self.strategy = strategy
        self.credit = credit
        declare(deliveriesMax: deliveriesMax)
    }

    func declare(deliveriesMax: UInt16) {
        revision += 1
        var declaration = GroupDeclaration(revision: revision)
        declaration.strategy = strategy
        declaration.keepsWithoutMembers = true
        declaration.deliveriesMax = deliveriesMax
        host.apply(.declareGroup(group, declaration))
        for ready in host.takeIntents() {
            let done = ready.intents.map {
                CompleteIntentsCommand.Completed(number: $0.number, filter: $0.subscription.filter)
            }
            host.apply(.completeIntents(CompleteIntentsCommand(session: group, intents: done)))
        }
        receive()
    }

    var state: GroupState {
        host.responses[host.ask(.groupState(group))].flatMap(GroupState.decode) ?? GroupState()
    }

    /// The messages get the sequence numbers from 1 on.
    func publish(key: Int) {
        keys[UInt64(keys.count + 1)] = key
        let topic = Array("k\(key)".utf8)
        let empty: [UInt8] = []
        let fields = MessageRecordFields(
            qos: .atLeastOnce, retain: false, expirySeconds: nil, publishedAt: .zero,
            publisherHash: 0)
        var writer = ByteWriter(capacity: 64)
        MessageRecordEncoding(
            fields, tenantSize: 0, clientIDSize: 0, topicSize: topic.count, propertiesSize: 0,
            payloadSize: 0
        ).write(
            into: &writer, tenant: empty.span.bytes, clientID: empty.span.bytes,
            topic: topic.span.bytes, properties: empty.span.bytes, payload: empty.span.bytes)
        let receiver = InsertCommand.Receiver(
            clientID: group.clientID, incarnation: 0, options: DeliveryOptions(qos: 1))
        let message = InsertCommand.Message(record: writer.array, receivers: [receiver])
        host.apply(.insert(InsertCommand(tenant: group.tenant, messages: [message])))
        receive()
    }

    // MARK: Members

    func connect() {
        lastToken += 1
        let member = Member(name: Array("member-\(lastToken)".utf8), token: lastToken)
        let limits = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropNewest)
        host.apply(.groupJoin(GroupJoinCommand(group: group, member: member.name, limits: limits)))
        members.append(member)
        sendCredit(of: member)
    }

    /// With `hasCompany`, the connection also has a message of another subscription in flight.
    func disconnect(_ index: Int, hasCompany: Bool = false) {
        if members[index].held.count == 1, !hasCompany {
            acknowledge(members[index].held[0], .failedAlone)
        }
        let member = members.remove(at: index)
        host.apply(.groupLeave(GroupLeaveCommand(group: group, member: member.name)))
        receive()
    }

    /// What the members do every `InboxLimits.groupCreditSeconds`.
    func renewCredit() { members.forEach { sendCredit(of: $0) } }

    func sendCredit(of member: Member, held: [UInt64] = []) {
        var message = GroupCreditMessage(
            group: group, member: member.name, connectionToken: member.token, credit: credit)
        message.held = held
        host.send(.groupCredit) { message.encode(into: &$0) }
        receive()
    }

    func acknowledge(_ sequence: UInt64, _ kind: AcknowledgementKind = .acknowledged) {
        guard let index = holder(of: sequence) else { return }
        if kind != .failedAlone { members[index].held.removeAll { $0 == sequence } }
        if kind == .acknowledged { processed.insert(sequence) }
        let item = AcknowledgeCommand.Item(
            group: group.clientID, memberToken: members[index].token,
            entries: [.init(sequence: sequence, kind: kind)])
        host.apply(.acknowledge(AcknowledgeCommand(tenant: group.tenant, items: [item])))
        receive()
    }

    func holder(of sequence: UInt64) -> Int? { members.firstIndex { $0.held.contains(sequence) } }

    /// Does what `GroupLetterThread` does.
    func storeLetters() {
        let failed = state.failed.map(\.sequence)
        letters.formUnion(failed)
        _ = remove(failed)
    }

    func remove(_ sequences: [UInt64]) -> [InboxStatus]? {
        let command = GroupRemoveCommand(
            group, incarnation: state.incarnation, sequences: sequences)
        defer { receive() }
        return BatchResult.decode(host.apply(.groupRemove(command)))?.statuses
    }

    private func receive() {
        for message in host.take(.groupPush) {
            guard let push = message.body.withUnsafeBytes({ GroupPushMessage.decode($0) }),
                let index = members.firstIndex(where: { $0.token == push.connectionToken })
            else { continue }
            for entry in push.entries {
                check(entry.sequence, at: index)
                members[index].held.append(entry.sequence)
                deliveries[entry.sequence, default: 0] += 1
            }
        }
    }

    private func check(_ sequence: UInt64, at index: Int) {
        if holder(of: sequence) != nil { violations.append("\(sequence) is at two members") }
        guard strategy != .balanced else { return }
        for earlier in 1..<sequence
        where (strategy == .single || keys[earlier] == keys[sequence])
            && !processed.contains(earlier) && !letters.contains(earlier)
            && !members[index].held.contains(earlier)
        {
            violations.append("\(sequence) has overtaken \(earlier)")
        }
    }
}
