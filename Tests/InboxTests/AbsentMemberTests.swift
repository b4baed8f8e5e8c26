import Base
import Inbox
import KV
import Testing

@Suite("A declared group whose members Apus has disconnected")
struct AbsentMemberTests {
    private let model = GroupModel(.balanced, deliveriesMax: 0)
    private let member = GroupMemberName.transient(
        InboxHarness.home, LivenessEpoch(1), connectionToken: 1)

    init() {
        declare(revision: 2)
        #expect(changeRoutes() == [0])
        join()
        model.publish(key: 0)
    }

    private func declare(revision: UInt64) {
        model.host.apply(.declareGroup(model.group, GroupDeclaration(revision: revision)))
    }

    private func join(as other: [UInt8]? = nil, messagesMax: UInt32 = 0) {
        let member = other ?? member
        let limits = QueueLimits(messagesMax: messagesMax, bytesMax: 0, policy: .dropNewest)
        model.host.apply(.groupJoin(.init(group: model.group, member: member, limits: limits)))
    }

    private func leave(isForced: Bool) {
        model.host.apply(
            .groupLeave(.init(group: model.group, member: member, expectsMember: isForced)))
    }

    /// Completes the pending changes of the group's route, and returns their options.
    private func changeRoutes() -> [UInt8] {
        model.host.takeIntents().flatMap(\.intents).map { intent in
            let done = CompleteIntentsCommand.Completed(
                number: intent.number, filter: intent.subscription.filter)
            model.host.apply(.completeIntents(.init(session: model.group, intents: [done])))
            return intent.subscription.options
        }
    }

    @Test("it keeps its messages and its route through an edit, and ends if nobody returns")
    func abandoned() {
        #expect(changeRoutes() == [1])
        leave(isForced: true)
        declare(revision: 3)
        model.host.pass(seconds: 3_599)
        #expect(model.state.messages == 1)
        #expect(changeRoutes() == [])
        model.host.pass(seconds: 1)
        #expect(model.state.messages == 0)
        #expect(changeRoutes() == [0])
    }

    @Test("it ends with a returned member only if that was online", arguments: [false, true])
    func returned(wasOnline: Bool) {
        leave(isForced: true)
        join()
        model.host.apply(.groupPresence(.init(group: model.group, hasConnectedMember: wasOnline)))
        leave(isForced: false)
        #expect(model.state.messages == (wasOnline ? 0 : 1))
    }

    @Test("a member that returns beside a connected one ends the wait")
    func returnedBesideAnother() {
        let other = GroupMemberName.transient(
            InboxHarness.home, LivenessEpoch(1), connectionToken: 2)
        join(as: other)
        model.host.apply(.groupPresence(.init(group: model.group, hasConnectedMember: true)))
        leave(isForced: true)
        join()
        leave(isForced: false)
        model.host.apply(
            .groupLeave(.init(group: model.group, member: other, expectsMember: false)))
        #expect(model.state.messages == 0)
    }

    @Test("a denied message waits for an absent member only until the queue is half full")
    func deniedMessage() {
        model.connect()
        join(messagesMax: 10)
        leave(isForced: true)
        var refusal = GroupCreditMessage(
            group: model.group, member: model.members[0].name,
            connectionToken: model.members[0].token, credit: 8)
        refusal.access = GroupMemberAccess(level: .partial, refused: [1])
        model.host.send(.groupCredit) { refusal.encode(into: &$0) }
        #expect(model.host.takeDrops().isEmpty)
        for _ in 0..<5 { model.publish(key: 0) }
        model.host.send(.groupCredit) { refusal.encode(into: &$0) }
        let reasons = model.host.takeDrops().map(\.reason)
        #expect(reasons == [.notAuthorized])
    }

    @Test("its full queue counts as abandoned after a minute, until a member joins")
    func fullQueue() {
        let receiver = InsertCommand.Receiver(
            clientID: model.group.clientID, incarnation: 0, options: DeliveryOptions(qos: 1))
        join(messagesMax: 1)
        leave(isForced: true)
        model.host.pass(seconds: 59)
        #expect(model.host.insert("m", to: [receiver]) == [.droppedFullMessages])
        model.host.pass(seconds: 1)
        for replica in [model.host, model.host.rebuilt()] {
            #expect(replica.insert("m", to: [receiver]) == [.droppedAbandoned])
        }
        join(messagesMax: 1)
        #expect(model.host.insert("m", to: [receiver]) == [.droppedFullMessages])
        #expect(model.state.messages == 1)
    }

    @Test("a member that leaves while the route changes leaves neither route nor message behind")
    func briefMember() {
        leave(isForced: false)
        #expect(changeRoutes() == [1])
        model.publish(key: 0)
        #expect(changeRoutes() == [0])
        #expect(model.state.messages == 0)
    }
}
