import NodeSetup
import Policy

/// Asks `authorisation.http.url` about each connect, publish and subscribe.
struct CallbackAuthoriser: Authoriser {
    private let callback: Callback<HTTPCallbackService>
    private let template: RequestTemplate?

    init(
        _ options: CallbackConfiguration, _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        callback = try HTTPCallbackService.callback(
            "authorisation.http", options, .action, environment)
        template = try RequestTemplate(options, .action, group: "authorisation.http")
    }

    var epoch: UInt64 { 1 }

    func permissions(for client: ClientIdentity) -> Permissions { .ask }

    func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        let bodies = template.map { Self.bodies(action, client, $0) } ?? Self.bodies(action, client)
        let waitMax = CallbackConfiguration.checkWaitMax / max(bodies.count, 1)
        // A connection or a subscription outlasts the cache, so it would outlast a revocation too.
        let keepsAllow = if case .publish = action { true } else { false }
        return ask(bodies[...], waitMax: waitMax, keepsAllow: keepsAllow, client, completion)
    }

    /// Sends the requests one after the other, for as long as they are allowed.
    private func ask(
        _ bodies: ArraySlice<[UInt8]>, waitMax: Duration, keepsAllow: Bool,
        _ client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        guard let body = bodies.first else { return .allowed(needsDeliveryCheck: false) }
        let next: @Sendable (Callback<HTTPCallbackService>.Outcome) -> AccessVerdict? = { outcome in
            let verdict = Self.verdict(outcome)
            guard case .allowed = verdict else { return verdict }
            return ask(
                bodies.dropFirst(), waitMax: waitMax, keepsAllow: keepsAllow, client, completion)
        }
        let query = Callback<HTTPCallbackService>.Query(
            body: body,
            client: CallbackClient(
                tenant: client.tenant, address: client.peerAddress, clientID: client.clientID),
            cancellation: client.cancellation, waitMax: waitMax, keepsAllow: keepsAllow)
        return callback.ask(query) { if let verdict = next($0) { completion(verdict) } }.flatMap(
            next)
    }

    /// Other brokers do not ask about connecting. mosquitto asks about a subscription (`acc` 4) and
    /// about each delivery (`acc` 1), and many services restrict only the latter. Apus asks both
    /// about the filter.
    private static func bodies(
        _ action: AccessAction, _ client: ClientIdentity, _ template: RequestTemplate
    ) -> [[UInt8]] {
        func body(_ topic: String, _ qos: UInt8, retain: Bool = false, acc: Int) -> [UInt8] {
            let isPublish = acc == 2
            let values: [String: String] = [
                "clientid": client.clientID, "username": client.unambiguousLoginName,
                "user": client.user,
                "tenant": client.tenant.text, "peerhost": client.peerAddress, "topic": topic,
                "action": isPublish ? "publish" : "subscribe", "access": isPublish ? "2" : "1",
                "acc": String(acc), "qos": String(qos), "retain": String(retain),
            ]
            return template.render(values) ?? []
        }
        switch action {
        case .connect, .unsubscribe, .receive: return []
        case .publish(let topic, let qos, let retain):
            return [body(topic, qos, retain: retain, acc: 2)]
        case .subscribe(let filter, let qos):
            let (subscribe, read) = (body(filter, qos, acc: 4), body(filter, qos, acc: 1))
            return subscribe == read ? [subscribe] : [subscribe, read]
        }
    }

    private static func bodies(_ action: AccessAction, _ client: ClientIdentity) -> [[UInt8]] {
        var body = JSONObjectWriter()
        switch action {
        case .connect: body.add("action", "connect")
        case .publish(let topic, let qos, let retain):
            body.add("action", "publish")
            body.add("topic", topic)
            body.add("qos", json: String(qos).utf8)
            body.add("retain", json: String(retain).utf8)
        case .subscribe(let filter, let qos):
            body.add("action", "subscribe")
            body.add("topic", filter)
            body.add("qos", json: String(qos).utf8)
        // A client may always remove a subscription, and receives what its subscriptions match.
        case .unsubscribe, .receive: return []
        }
        body.add("tenant", client.tenant.text)
        body.add("user", client.user)
        body.add("clientID", client.clientID)
        body.add("address", client.peerAddress)
        return [body.bytes]
    }

    private static func verdict(_ outcome: Callback<HTTPCallbackService>.Outcome) -> AccessVerdict {
        switch outcome {
        case .failure(.busy): .failed(reason: AccessVerdict.overloadReason)
        case .failure(let failure): .failed(reason: "the authorisation callback failed: \(failure)")
        case .success(let decision):
            decision.result == .allow
                ? .allowed(needsDeliveryCheck: false) : .denied(reason: decision.denial)
        }
    }
}
