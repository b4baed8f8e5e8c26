import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy

/// Endpoints that subscribe and unsubscribe on behalf of a session.
enum SubscriptionEndpoint {
    static let routes = [
        Route(
            "POST /api/v1/sessions/{clientID}/subscriptions?tenant", .operator, .tenant, subscribe),
        Route(
            "DELETE /api/v1/sessions/{clientID}/subscriptions?tenant&filter", .operator, .tenant,
            unsubscribe),
    ]

    static func subscribe(_ request: AdminRequest, _ input: Input<SubscriptionRequestBody>)
        async throws(Problem) -> Output<SubscriptionBody>
    {
        let name = try SessionEndpoint.name(request)
        let body = try input.decode()
        var wanted = try AdminSubscription(body, defaultQoS: .atMostOnce)
        request.audit.describe("filter \(wanted.filter.text)")
        let session = try await SessionEndpoint.find(name, request.client)
        let grant: AdminGrant
        if session.isStored {
            // With QoS 0, the session would miss what is published while it is offline.
            wanted = try AdminSubscription(body, defaultQoS: .atLeastOnce)
            grant = try await request.client.subscribe(name, wanted)
        } else if let owner = session.owner {
            let response = try await request.client.queryOrThrow(
                .subscribeConnection(
                    AdminConnectionName(session: name, token: owner.token), wanted),
                .address(owner.address))
            guard case .subscribed(let qos, let isNew) = response else {
                throw Problem(.unavailable)
            }
            grant = (qos, isNew)
        } else {
            throw .notFound(session: name)
        }
        var granted = wanted
        granted.options = SubscriptionOptions(
            rawValue: wanted.options.rawValue & 0xFC | grant.maximumQoS.rawValue)
        return .json(SubscriptionBody(granted), status: grant.isNew ? .created : .ok)
    }

    static func unsubscribe(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let name = try SessionEndpoint.name(request)
        guard let text = request.query("filter") else {
            throw .badRequest("queryInvalid", "'filter' is missing")
        }
        let filter = Array(text.utf8)
        guard filter.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        let session = try await SessionEndpoint.find(name, request.client)
        if session.isStored {
            if let owner = session.owner, ParsedTopic(replay: filter) != nil {
                let connection = AdminConnectionName(session: name, token: owner.token)
                let response = await request.client.ask(
                    .unsubscribeConnection(connection, filter: filter), .address(owner.address))
                if response == .done { return .nothing }
            }
            try await request.client.result { $0.unsubscribe(name, filter: filter, $1) }
                .mapError { Problem($0, changing: name.subject(filter: filter)) }.get()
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
    init(_ body: SubscriptionRequestBody, defaultQoS: QoS) throws(Problem) {
        guard body.filter.utf8.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        let options = SubscriptionOptions(
            maximumQoS: try body.qos == nil ? defaultQoS : body.qos.checkedQoS(),
            noLocal: body.noLocal ?? false, retainAsPublished: body.retainAsPublished ?? false,
            retainHandling: .send)
        let identifier = try body.subscriptionIdentifier
            .checked("subscriptionIdentifier", 1...268_435_455)
        self.init(
            filter: Array(body.filter.utf8), options: options,
            subscriptionID: UInt32(identifier ?? 0))
    }
}
