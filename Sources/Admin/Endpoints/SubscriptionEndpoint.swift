import Base
import Broker
import MQTT
import Policy

/// Endpoints that subscribe and unsubscribe on behalf of a session.
enum SubscriptionEndpoint {
    static let routes = [
        Route(
            "POST", "/api/v1/sessions/{clientID}/subscriptions", role: .operator, scope: .tenant,
            subscribe),
        Route(
            "DELETE", "/api/v1/sessions/{clientID}/subscriptions", role: .operator, scope: .tenant,
            unsubscribe),
    ]

    private static let members: Set<String> = [
        "filter", "qos", "noLocal", "retainAsPublished", "subscriptionIdentifier",
    ]

    static func subscribe(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let name = try SessionEndpoint.name(request)
        let wanted = try AdminSubscription(try request.object(members))
        let session = try await SessionEndpoint.find(name, request.client)
        let response: AdminResponse
        if session.isStored {
            response = try await request.client.queryOrThrow(.subscribe(name, wanted))
        } else if let owner = session.owner {
            response = try await request.client.queryOrThrow(
                .subscribeConnection(
                    AdminConnectionName(session: name, token: owner.token), wanted),
                .address(owner.address))
        } else {
            throw .notFound(session: name)
        }
        guard case .subscribed(let qos, let isNew) = response else { throw Problem(.unavailable) }
        var granted = wanted
        granted.options = SubscriptionOptions(
            rawValue: wanted.options.rawValue & 0xFC | qos.rawValue)
        return .json(granted.json, status: isNew ? .created : .ok)
    }

    static func unsubscribe(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "filter")
        let name = try SessionEndpoint.name(request)
        guard let text = request.query("filter") else {
            throw .badRequest("queryInvalid", "'filter' is missing")
        }
        let filter = Array(text.utf8)
        guard filter.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        let session = try await SessionEndpoint.find(name, request.client)
        if session.isStored {
            _ = try await request.client.queryOrThrow(.unsubscribe(name, filter: filter))
        } else if let owner = session.owner {
            _ = try await request.client.queryOrThrow(
                .unsubscribeConnection(
                    AdminConnectionName(session: name, token: owner.token), filter: filter),
                .address(owner.address))
        } else {
            throw .notFound(session: name)
        }
        return .nothing
    }
}

extension AdminSubscription {
    init(_ document: JSONValue) throws(Problem) {
        guard let filter = try document.text("filter") else {
            throw .badRequest("memberMissing", "'filter' is missing")
        }
        guard filter.utf8.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        let qos = QoS(rawValue: UInt8(try document.integer("qos", 0...2) ?? 0)) ?? .atMostOnce
        let options = SubscriptionOptions(
            maximumQoS: qos, noLocal: try document.flag("noLocal") ?? false,
            retainAsPublished: try document.flag("retainAsPublished") ?? false,
            retainHandling: .send)
        let identifier = try document.integer("subscriptionIdentifier", 1...268_435_455)
        self.init(
            filter: Array(filter.utf8), options: options,
            subscriptionID: UInt32(identifier ?? 0))
    }

    var json: JSONValue {
        var members = [
            JSONMember("filter", .text(filter.text)),
            JSONMember("qos", .integer(Int(options.maximumQoS.rawValue))),
            JSONMember("noLocal", .flag(options.noLocal)),
            JSONMember("retainAsPublished", .flag(options.retainAsPublished)),
        ]
        if subscriptionID != 0 {
            members.append(
                JSONMember("subscriptionIdentifier", .integer(Int(subscriptionID))))
        }
        return .object(members)
    }
}
