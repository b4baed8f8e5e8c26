import APIModel
import Admin
import Base
import EventLoops
import NodeAPI
import Policy
import Queues

/// Lists the clean sessions with the largest backlogs, which only their workers know.
enum CleanSessionConsumers {
    static func list(_ selection: ConsumerSelection, _ request: AdminRequest)
        async throws(Problem) -> ConsumerList
    {
        let client = request.client
        var list = ConsumerList()
        // The parts of the session tables that have a backlog, to be read again for the rates.
        var parts: [(address: WorkerAddress, request: DiagnosticRequest)] = []
        var responses = try await client.scanSessionTables {
            query(selection, cell: $0)
        } visit: {
            node, outcome throws(Problem) in
            guard case .backlogs(let page) = outcome, !page.sessions.isEmpty else { return }
            list.add(consumers(page, now: request.wallTime))
            list.trim(to: selection.limit)
            let address = WorkerAddress(node: node, worker: page.worker)
            parts.append((address, query(selection, cell: page.cell)))
        }
        let missing = [
            (responses.unreachable, "does not respond"), (responses.outdated, "is not upgraded"),
        ]
        for (nodes, reason) in missing {
            for node in nodes.sorted() {
                let name = responses.name(of: NodeID(node)) ?? "\(node)"
                list.warnings.append("clean sessions may be missing: node \(name) \(reason)")
            }
        }
        guard list.needsRates else { return list }
        await client.pause(ConsumerLimits.rateWindow)
        for start in stride(from: 0, to: parts.count, by: DataLimits.concurrency) {
            try await client.askEach(
                Array(parts[start...].prefix(DataLimits.concurrency)), &responses)
            for case (_, .backlogs(let page)) in exchange(&responses.outcomes, with: []) {
                list.measure(until: consumers(page, now: request.wallTime).consumers)
            }
        }
        return list
    }

    private static func query(_ selection: ConsumerSelection, cell: UInt32) -> DiagnosticRequest {
        .backlogs(
            ConnectionBacklogs.Query(
                tenant: selection.tenant, clientID: Array((selection.name ?? "").utf8),
                limit: selection.limit, cell: cell))
    }

    private static func consumers(_ page: ConnectionBacklogs, now: WallTime) -> ConsumerList {
        var list = ConsumerList()
        list.isTruncated = page.isTruncated
        for found in page.sessions {
            var session = Consumer(Consumer.ID(.session, found.clientID, in: found.tenant))
            session.backlog = found.messages
            session.backlogBytes = found.bytes
            if found.oldestAt > 0 {
                session.setOldest(WallTime(milliseconds: found.oldestAt), now: now)
            }
            session.progress = Consumer.Progress(found.sent, at: EventLoop.clock)
            list.consumers.append(session)
        }
        return list
    }
}
