import Base
import RangeAPI
import MQTT

/// Shows the stored positions in streams to operators.
extension InboxMachine {
    /// The replays of a client. The position of a sink is not one of its subscriptions.
    ///
    /// The responses of `ClusterVersion.budgets` have none. A replica that has applied nothing
    /// since it was loaded does not know the version, and lists them.
    func replaySubscriptions(_ index: Int32) -> [StoredSubscription] {
        guard let replays = sessions[index].pointee.extras?.replays, !version.isOfRelease6,
            sessions[index].pointee.role.isClient
        else { return [] }
        return replays.map(\.subscription).sorted { $0.filter.lexicographicallyPrecedes($1.filter) }
    }

    /// Lists the replays after the ordinary subscriptions.
    func addReplays(
        of index: Int32, to page: inout SubscriptionsResponse, skip: Int, bytesMax: Int
    ) {
        guard !page.hasMore else { return }
        var bytes = page.subscriptions.reduce(0) { $0 + $1.filter.count }
        let skipped = max(skip - Int(sessions[index].pointee.subscriptionCount), 0)
        for replay in replaySubscriptions(index).dropFirst(skipped) {
            bytes += replay.filter.count
            guard bytes <= bytesMax else { return page.hasMore = true }
            page.subscriptions.append(replay)
        }
    }

    func streamReaders(_ list: ListQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var found = StreamReaderPage()
        let cursor = page(list) { index, _ in
            sessions[index].pointee.extras?.replays.isEmpty == false
        } take: { index in
            let summary = self.summary(index)
            let replays = extras(index).replays
            let isAlone = replays.count == 1 && sessions[index].pointee.subscriptionCount == 0
            let readers = replays.map {
                StreamReaderPage.Reader(
                    clientID: summary.clientID, isConnected: summary.isAttached, isStored: true,
                    queued: isAlone ? summary.queuedMessages : 0, replay: $0)
            }
            found.readers += readers
            return readers.reduce(0) { $0 + $1.byteCount }
        }
        found.cursor = cursor
        output.respond(ticket) { $0.append(found.response) }
    }

    /// Also a deleted partition responds, for `StreamLimits.tombstoneMilliseconds`.
    func streamEnd(_ partition: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(partition)
        output.respond(ticket) { writer in
            guard index >= 0, let log = sessions[index].pointee.extras?.stream else {
                return writer.append(status: .noSession)
            }
            writer.append(status: .ok)
            writer.append(bigEndian: log.open.end)
        }
    }
}
