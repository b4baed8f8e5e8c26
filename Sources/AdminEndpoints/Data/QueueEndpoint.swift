import APIModel
import Admin
import Base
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
        var found: [AdminGroup] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            guard
                case .groups(let groups, let cursor) = try await request.client.data(.groups(list))
            else { throw Problem(.unavailable) }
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
            return try page(try await request.client.data(.storedQueue(list)))
        }
        let query = DataRequest.connectionQueue(list, token: owner.token)
        return try page(try await request.client.data(query, .address(owner.address)))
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
        return try page(try await request.client.data(.groupQueue(list)))
    }

    private static func page(_ response: DataResponse) throws(Problem) -> Output<
        Page<QueuedMessageBody>
    > {
        guard case .queue(let messages, let cursor) = response else { throw Problem(.unavailable) }
        return .json(
            Page(messages.map(QueuedMessageBody.init), cursor: PageCursor(next: cursor)?.text))
    }
}
