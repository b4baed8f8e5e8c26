import APIModel
import Admin
import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Endpoints that list shared groups and show the messages in a queue.
enum QueueEndpoint {
    static let routes = [
        Route(
            "GET /api/v1/sessions/{clientID}/queue?tenant&limit&cursor", .viewer, .tenant, ofSession
        ),
        Route("GET /api/v1/groups?tenant&limit&cursor", .viewer, .tenant, groups),
        Route("GET /api/v1/groups/{group}/queue?tenant&limit&cursor", .viewer, .tenant, ofGroup),
    ]

    private static func list(_ request: AdminRequest) throws(Problem) -> AdminList {
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array((request.parameters.first ?? "").utf8)
        list.limit = try request.limit()
        list.cursor = try PageCursor(request.query("cursor")).inner
        return list
    }

    static func groups(_ request: AdminRequest) async throws(Problem) -> Output<Page<GroupBody>> {
        var list = try list(request)
        var found: [GroupSummary] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            let (groups, cursor) = try await request.client.call { [list] in $0.groups(list, $1) }
            found += groups
            list.limit -= groups.count
            list.cursor = cursor
            if cursor.isEmpty || list.limit <= 0 { break }
        }
        let declared = request.configurationStore.snapshot.groups(in: .only(list.tenant)).map(
            \.record)
        let items = found.map { GroupBody($0, among: declared) }
        return .json(Page(items, cursor: PageCursor(next: list.cursor)?.text))
    }

    static func ofSession(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<QueuedMessageBody>
    > {
        let list = try list(request)
        let name = try SessionEndpoint.name(request)
        let session = try await SessionEndpoint.find(name, request.client)
        guard !session.isStored, let owner = session.owner else {
            let found = try await request.client.call(about: name.subject) {
                $0.queue(list, isGroup: false, $1)
            }
            return page(found)
        }
        let query = DataRequest.connectionQueue(list, token: owner.token)
        let response = try await request.client.data(query, .address(owner.address))
        guard case .queue(let messages, let cursor) = response else { throw Problem(.unavailable) }
        return page((messages, cursor))
    }

    static func ofGroup(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<QueuedMessageBody>
    > {
        var list = try list(request)
        if let declared = request.configurationStore.snapshot.group(
            list.pattern.text, in: list.tenant)
        {
            list.pattern = Array(declared.record.subscription.utf8)
        }
        let subject = "shared group '\(list.pattern.text)' of tenant '\(list.tenant)'"
        let found = try await request.client.call(about: subject) { [list] in
            $0.queue(list, isGroup: true, $1)
        }
        return page(found)
    }

    private static func page(_ found: AdminPage<AdminQueuedMessage>) -> Output<
        Page<QueuedMessageBody>
    > {
        let cursor = PageCursor(next: found.cursor)?.text
        return .json(Page(found.items.map(QueuedMessageBody.init), cursor: cursor))
    }
}
