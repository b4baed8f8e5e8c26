import Base
import RangeAPI

/// Keeps the routes of an ended member until its groups have delivered what it has handed over.
///
/// Its publishers would otherwise choose another member at once, and overtake their older messages.
/// The route is marked as ended, and stays even if the client subscribes again: that session gets
/// messages from the group's queue meanwhile, until that stalls. From
/// `ClusterVersion.keepsRoutesOfHandOvers` on.
extension InboxMachine {
    /// The incarnation whose route for this filter a hand-over keeps, if any.
    func keptRoute(for filter: [UInt8], of index: Int32) -> UInt64? {
        guard let routes = sessions[index].pointee.extras?.handOver?.routes else { return nil }
        return routes.first { $0.group.dropFirst().elementsEqual(filter) }?.incarnation
    }

    /// On the leader, has the home worker report when the groups have delivered the messages.
    func awaitDelivery(_ handOver: HandOver, _ index: Int32, _ output: MachineOutput) {
        let end = handOver.sequences.upperBound
        var command = HandOverCommand(
            session: name(index), first: end, end: end, dropped: 0, messages: [], through: end)
        command.groupsToLeave = handOver.routes.map(\.group)
        propose(.handOver(command), for: index, output)
    }

    /// Replaces kept routes with those of the current session, if it has any.
    func release(_ routes: [HandOver.Route], of index: Int32, _ output: MachineOutput) {
        guard !routes.isEmpty else { return }
        let first = sessions[index].pointee.nextNumber
        for route in routes {
            let ended = StoredSubscription(filter: Array(route.group.dropFirst()), options: 0)
            _ = addIntent(index, isAddition: false, ended, of: route.incarnation, output)
            if let current = sessions[index].pointee.bytes.subscription(ended.filter) {
                _ = addIntent(index, isAddition: true, current, output)
            }
        }
        putCounters(index, output)
        emitIntents(index, from: first, output)
    }
}
