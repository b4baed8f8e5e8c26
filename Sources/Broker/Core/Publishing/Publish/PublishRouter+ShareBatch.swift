import Base
import Dist
import MQTT
import Policy

/// Fast path for matching PUBLISH packets in one read that go to a shared group whose members are
/// all connected sessions of this worker. Members are chosen round-robin as for single messages,
/// and each gets an equal share of the read.
///
/// ```
///  read:     PUBLISH a | PUBLISH a | PUBLISH a | PUBLISH a | PUBLISH a
///            1st member  `- 2nd member --------' `- 3rd member --------'
/// ```
extension PublishRouter {
    /// Delivers the next packets to the next member in the rotation. Returns the offset after them,
    /// or nil if they must be processed one by one.
    func shareBatch(
        _ start: PublishBatchStart, _ bytes: RawSpan, _ plan: RoutePlan, _ session: SessionHandle
    ) -> Int? {
        let qos = run.first.qos
        let tenant = session.pointee.tenant
        guard !groupOrder.isDiverted(session.pointee.publisherHash, tenant, plan, plan.groups[0]),
            let member = nextMember(qos, tenant, plan, 0)
        else { return nil }
        let token = FilterToken(member.token)
        guard let index = services.filters.subscribers(token).first?.session,
            let share = services.sessions[index].pointee.cold?.share,
            let membership = share.membership(slot: token.slot)
        else { return nil }
        var subscriber = Subscriber(
            session: index, options: membership.options.rawValue,
            subscriptionID: membership.subscriptionID)
        let wanted = portion(start, bytes, plan)
        let most =
            qos == .atMostOnce ? wanted : services.limitToWindow(wanted, services.sessions[index])
        return withUnsafePointer(to: &subscriber) {
            let receiver = UnsafeBufferPointer(start: $0, count: 1)
            let batch = batch(
                from: start, bytes, countMax: most, to: receiver,
                waits: false, session)
            guard let batch else { return nil }
            plan.groups[0].turn.giveMore(batch.count - 1)
            let first = services.sessions[index].pointee.windows.outbound.next
            bytes.withUnsafeBytes {
                let packets = UnsafeRawBufferPointer(rebasing: $0[start.offset..<batch.end])
                copy(packets, batch.count, qos, session.pointee.tenant, to: receiver)
                if qos == .atLeastOnce {
                    let block = block(of: packets, batch, bytes, session)
                    keep(
                        SharedInFlightBatch(
                            membership: membership, first: first, count: batch.count, block: block,
                            isRecord: false), share, services.sessions[index])
                }
                acknowledge(packets, batch.count, session)
            }
            return batch.end
        }
    }

    /// The number of packets for one member: an equal share of the rest of the read, or the rest of
    /// the member's round-robin allowance if that is larger.
    private func portion(_ start: PublishBatchStart, _ bytes: RawSpan, _ plan: RoutePlan) -> Int {
        if run.portion == 0 {
            let members = Int(plan.groups[0].memberCount)
            let packets = (bytes.byteCount - start.offset) / start.header.totalSize
            run.portion = max((packets + members - 1) / members, 1)
        }
        return max(run.portion, plan.groups[0].turn.room + 1)
    }
}
