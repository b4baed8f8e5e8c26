import Base
import Inbox
import KV
import Testing

@Suite("The entries of an ordered group's former member")
struct SuccessorTests {
    private let host = InboxHarness()
    private let group = SessionName(
        tenant: InboxHarness.tenant,
        clientID: InboxKeys.groupID(share: "$oshare", group: [0x67], filter: [0x61]))

    /// Connects a persistent member, whose connection token is the byte of its client ID.
    private func join(_ id: UInt8) {
        let member = GroupMemberName.stored([id], incarnation: 1)
        let limits = QueueLimits(messagesMax: 10, bytesMax: 0, policy: .dropNewest)
        host.apply(.groupJoin(GroupJoinCommand(group: group, member: member, limits: limits)))
        var credit = GroupCreditMessage(
            group: group, member: member, connectionToken: UInt64(id), credit: 10)
        credit.tag = MemberTag(storedClientID: [id])
        host.send(.groupCredit) { credit.encode(into: &$0) }
    }

    private func insert(for id: UInt8) {
        let receiver = InsertCommand.Receiver(
            clientID: group.clientID, incarnation: 0, options: DeliveryOptions(qos: 1),
            subscriptionIDs: [MemberTag(storedClientID: [id]).rawValue])
        #expect(host.insert("m", to: [receiver]) == [.stored])
    }

    /// The members that have got a lease since the last call.
    private func receivers() -> [UInt8] {
        host.take(.groupPush).compactMap { message in
            message.body.withUnsafeBytes { GroupPushMessage.decode($0) }
        }.map { UInt8($0.connectionToken) }
    }

    @Test("the entries of other members wait until the successor has finished them")
    func othersWait() throws {
        [1, 2].forEach(join)
        insert(for: 9)
        let other = 3 - (try #require(receivers().first))
        insert(for: other)
        #expect(receivers() == [])
        let item = AcknowledgeCommand.Item(
            clientID: group.clientID, ownerEpoch: .none,
            entries: [.init(sequence: 1, kind: .acknowledged)])
        host.apply(.acknowledge(AcknowledgeCommand(tenant: group.tenant, items: [item])))
        #expect(receivers() == [other])
    }
}
