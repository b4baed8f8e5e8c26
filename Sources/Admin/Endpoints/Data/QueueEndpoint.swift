import Base
import MQTT
import NodeAPI
import Policy

/// Endpoints that list shared groups and show the messages in a queue.
enum QueueEndpoint {
    static let routes = [
        Route("GET", "/api/v1/sessions/{clientID}/queue", role: .viewer, scope: .tenant, ofSession),
        Route("GET", "/api/v1/groups", role: .viewer, scope: .tenant, groups),
        Route("GET", "/api/v1/groups/{group}/queue", role: .viewer, scope: .tenant, ofGroup),
    ]

    private static func list(_ request: AdminRequest) throws(Problem) -> AdminList {
        try request.allowQuery("tenant", "limit", "cursor")
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array((request.parameters.first ?? "").utf8)
        list.limit = try request.limit()
        list.cursor = try PageCursor(request.query("cursor")).inner
        return list
    }

    static func groups(_ request: AdminRequest) async throws(Problem) -> APIResponse {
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
        return .json(
            Page(
                found.map { GroupBody($0, among: declared) }, cursor: PageCursor(next: list.cursor))
        )
    }

    static func ofSession(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let list = try list(request)
        let name = try SessionEndpoint.name(request)
        let session = try await SessionEndpoint.find(name, request.client)
        guard !session.isStored, let owner = session.owner else {
            return try page(try await request.client.data(.storedQueue(list)))
        }
        let query = DataRequest.connectionQueue(list, token: owner.token)
        return try page(try await request.client.data(query, .address(owner.address)))
    }

    static func ofGroup(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        var list = try list(request)
        if let declared = request.configurationStore.snapshot.group(
            list.pattern.text, in: list.tenant)
        {
            list.pattern = Array(declared.record.subscription.utf8)
        }
        return try page(try await request.client.data(.groupQueue(list)))
    }

    private static func page(_ response: DataResponse) throws(Problem) -> APIResponse {
        guard case .queue(let messages, let cursor) = response else { throw Problem(.unavailable) }
        return .json(Page(messages.map(QueuedMessageBody.init), cursor: PageCursor(next: cursor)))
    }
}

extension PageCursor {
    /// The cursor for a list that is read from the ranges, or nil if no page follows.
    init?(next inner: [UInt8]) {
        guard !inner.isEmpty else { return nil }
        self.init(inner: inner)
    }
}

private struct GroupBody: Encodable {
    let name, group, filter: String
    let ordered: Bool
    /// Nil unless the group is declared.
    let strategy: String?
    let members, onlineMembers, queuedMessages, queuedBytes, inFlight: Int

    init(_ summary: AdminGroup, among declared: [StoredGroup]) {
        strategy =
            declared.first { $0.subscription.utf8.elementsEqual(summary.name) }?.strategy
            .description
        let parts = summary.name.split(
            separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false
        ).map { Array($0).text }
        name = summary.name.text
        ordered = parts.first == "$oshare"
        group = parts.dropFirst().first ?? ""
        filter = parts.last ?? ""
        members = summary.members
        onlineMembers = summary.onlineMembers
        queuedMessages = summary.queuedMessages
        queuedBytes = summary.queuedBytes
        inFlight = summary.leasedMessages
    }
}
