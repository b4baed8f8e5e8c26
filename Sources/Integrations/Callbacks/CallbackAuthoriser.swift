import Policy

/// Asks `authorisation.http.url` about each connect, publish and subscribe.
struct CallbackAuthoriser: Authoriser {
    private let callback: Callback

    init(
        _ options: CallbackConfiguration, _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        callback = try Callback("authorisation.http", options, fields: [], environment)
    }

    var epoch: UInt64 { 1 }

    func permissions(for client: ClientIdentity) -> Permissions { .ask }

    func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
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
        case .unsubscribe, .receive: return .allowed(needsDeliveryCheck: false)
        }
        body.add("tenant", client.tenant.text)
        body.add("user", client.user)
        body.add("clientID", client.clientID)
        body.add("address", client.peerAddress)
        let query = Callback.Query(
            body: body.bytes,
            client: CallbackClient(
                tenant: client.tenant, address: client.peerAddress, clientID: client.clientID),
            cancellation: client.cancellation, waitMax: CallbackConfiguration.checkWaitMax)
        return callback.ask(query) { completion(Self.verdict($0)) }.map(Self.verdict)
    }

    private static func verdict(_ outcome: Callback.Outcome) -> AccessVerdict {
        switch outcome {
        case .failure(.busy): .failed(reason: AccessVerdict.overloadReason)
        case .failure(let failure): .failed(reason: "the authorisation callback failed: \(failure)")
        case .success(let decision):
            decision.result == .allow
                ? .allowed(needsDeliveryCheck: false) : .denied(reason: decision.denial)
        }
    }
}
