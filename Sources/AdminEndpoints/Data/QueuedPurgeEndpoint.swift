import APIModel
import Admin
import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Withdraws the messages of a topic filter from the queues of persistent sessions. Like the
/// requests of `BulkEndpoint`, it returns a cursor if work is left after `DataLimits.bulkTime`.
enum QueuedPurgeEndpoint {
    static let routes = [Route("POST /api/v1/expire/queued", .operator, .tenant, purge)]

    private static let retainedTopicsMax = 10

    static func purge(_ request: AdminRequest, _ input: Input<QueuedExpiryBody>)
        async throws(Problem) -> Output<QueuedPurgeBody>
    {
        let body = try input.decode()
        let tenant = try request.tenant(named: body.tenant)
        var query = try query(body, tenant, now: request.wallTime)
        let isDryRun = body.dryRun == true
        // A misspelt ID would look like a queue without such messages.
        if !query.clientID.isEmpty, body.cursor == nil {
            let name = AdminSessionName(tenant: tenant, clientID: query.clientID)
            _ = try await SessionEndpoint.find(name, request.client)
        }
        var total = WithdrawalCounts()
        defer {
            let client = body.client.map { ", client \($0)" } ?? ""
            let verb = isDryRun ? "counted" : "purged"
            request.audit.describe(
                "\(verb) \(total.messages), filter \(body.filter)\(client)"
            )
        }
        let end = request.client.limit(DataLimits.bulkTime)
        repeat {
            let result = await request.client.result { [query] in
                $0.withdraw(query, isDryRun: isDryRun, $1)
            }
            // The range is reading other queues.
            if result.failure == .busy {
                await request.client.pause()
                continue
            }
            let (counts, next) = try result.mapError { problem($0, isDryRun ? nil : query.before) }
                .get()
            total.add(counts)
            guard let next else {
                var result = QueuedPurgeBody(total, percent: 100, cursor: nil)
                result.retainedTopics = await retainedTopics(query.filter, tenant, request.client)
                return .json(result)
            }
            query.position = next
        } while Instant.current < end
        let cursor = PageCursor(inner: Wire.encode { $0.put(query.before, query.position) })
        return .json(QueuedPurgeBody(total, percent: query.position.percent, cursor: cursor.text))
    }

    /// A plain repetition would also take what has been published since.
    private static func problem(_ failure: AdminFailure, _ before: WallTime?) -> Problem {
        var problem = Problem(failure)
        if let before {
            problem.detail +=
                "; a part may be done, so repeat it with before \(before.milliseconds)"
        }
        return problem
    }

    /// The cursor has the time of the first request, so that a message published since then stays.
    private static func query(_ body: QueuedExpiryBody, _ tenant: TenantName, now: WallTime)
        throws(Problem) -> WithdrawalQuery
    {
        let filter = Array(body.filter.utf8)
        guard filter.count <= UInt16.max, TopicFilter.isValid(filter),
            TopicPrefix(of: filter)?.isShared != true
        else { throw .member("filter", "a topic filter without a group, such as firmware/#") }
        guard (1...Int(UInt16.max)).contains(body.client?.utf8.count ?? 1) else {
            throw .member("client", "a client ID of 1 to 65,535 bytes")
        }
        let text = body.before.map { $0.text ?? $0.integer.map(String.init) ?? "" } ?? "now"
        guard var before = text == "now" ? now : WallTime(moment: text, now: now) else {
            throw .member("before", "now, " + StreamEndpoint.momentForms)
        }
        var position: WithdrawalPosition?
        if let cursor = body.cursor {
            let fields = Wire.decode(try PageCursor(cursor).inner) {
                (WallTime.read(from: &$0), WithdrawalPosition.read(from: &$0))
            }
            guard let fields else { throw .cursorInvalid }
            (before, position) = fields
        }
        var query = WithdrawalQuery(
            tenant: tenant.bytes, filter: filter, clientID: Array((body.client ?? "").utf8),
            before: before)
        query.position = position ?? query.position
        return query
    }

    /// A client that subscribes gets these again. A failure must not hide what was purged.
    private static func retainedTopics(
        _ filter: [UInt8], _ tenant: TenantName, _ client: AdminClient
    )
        async -> [String]?
    {
        var list = AdminList(tenant: tenant)
        (list.pattern, list.limit) = (filter, retainedTopicsMax)
        var topics: [String] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            guard let page = try? await client.call({ [list] in $0.retainedTopics(list, $1) })
            else { break }
            topics += page.items.map(\.text)
            guard topics.count < retainedTopicsMax, !page.cursor.isEmpty else { break }
            list.cursor = page.cursor
        }
        return Array(topics.prefix(retainedTopicsMax)).nonEmpty
    }
}
