import Base
import FoundationEssentials
import NodeSetup
import Policy

/// The method `http`: a callback decides whether a client may log in. If the callback fails, the
/// client is refused; no later method is tried.
struct CallbackAuthenticator: Authenticator {
    /// The `LoginGrant.source` of its clients. They stay connected when the URL changes.
    static let source: UInt64 = 0

    private let callback: Callback<HTTPCallbackService>
    private let template: RequestTemplate?
    private let rule: TenantRule
    /// See `CallbackLimits.loginWaits`.
    private let waitMax: [String: Duration]
    private let wallTime: @Sendable () -> WallTime

    init(
        _ configuration: Configuration, _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) {
        let options = configuration.authentication.http
        callback = try HTTPCallbackService.callback(
            "authentication.http", options, .login, environment)
        template = try RequestTemplate(options, .login, group: "authentication.http")
        rule = configuration.tenancy.rule
        waitMax = CallbackLimits.loginWaits(configuration, timeout: options.timeout)
        wallTime = environment.wallTime
    }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard request.method == nil else { return .notMine }
        let claimed = rule.principal(request.username ?? "", request)
        guard let body = body(request, claimed) else {
            return .refused(
                .badUserOrPassword("the password is not UTF-8, so JSON cannot hold it")
                    .naming(option: "authentication.http.encoding"))
        }
        let query = Callback<HTTPCallbackService>.Query(
            body: body,
            client: CallbackClient(
                tenant: claimed.tenant, address: request.peerAddress, clientID: request.clientID),
            cancellation: request.cancellation, waitMax: waitMax[request.listener])
        return callback.ask(query) {
            completion(result($0, request))
        }.map { result($0, request) }
    }

    private func result(
        _ outcome: Callback<HTTPCallbackService>.Outcome, _ request: AuthenticationRequest
    ) -> AuthenticationResult {
        do throws(AuthenticationRefusal) {
            let decision = try outcome.mapError(Self.refusal).get()
            switch decision.result {
            case .ignore: return .notMine
            case .deny: throw decision.redirect ?? .badUserOrPassword(decision.denial)
            case .allow: break
            }
            return .accepted(
                try decision.identity.principal(
                    source: Self.source, subject: "the callback's response", request, rule,
                    now: wallTime()))
        } catch {
            return .refused(error.naming(option: error.option ?? "authentication.http"))
        }
    }

    private static func refusal(_ failure: OutboundHTTP.Failure) -> AuthenticationRefusal {
        let text = "the authentication callback failed: \(failure)"
        return failure == .busy ? .serverBusy(text) : .unavailable(text)
    }

    private func body(_ request: AuthenticationRequest, _ claimed: Principal) -> [UInt8]? {
        guard let template else { return Self.json(request, claimed) }
        let values = [
            "clientid": request.clientID, "username": request.username ?? "",
            "peerhost": request.peerAddress, "tenant": claimed.tenant.text, "user": claimed.user,
            "listener": request.listener, "cert_common_name": request.certificate?.commonName ?? "",
        ]
        return template.render(values, password: request.password ?? [])
    }

    private static func json(_ request: AuthenticationRequest, _ claimed: Principal) -> [UInt8] {
        var body = JSONObjectWriter()
        body.add("clientID", request.clientID)
        body.add("username", request.username)
        if let password = request.password {
            if let text = String(validating: password, as: UTF8.self) {
                body.add("password", text)
            } else {
                body.add("passwordBase64", Data(password).base64EncodedString())
            }
        }
        body.add("tenant", claimed.tenant.text)
        body.add("user", claimed.user)
        body.add("address", request.peerAddress)
        body.add("listener", request.listener)
        body.add("protocolVersion", json: String(request.protocolVersion).utf8)
        if let certificate = request.certificate {
            body.add("certificate", json: json(certificate))
        }
        let properties = request.userProperties.map { list([$0.name, $0.value]) }
        body.add("userProperties", json: "[\(properties.joined(separator: ","))]".utf8)
        return body.bytes
    }

    private static func json(_ certificate: PeerCertificate) -> [UInt8] {
        var body = JSONObjectWriter()
        body.add("commonName", certificate.commonName)
        body.add("organization", certificate.organization)
        body.add("organizationalUnit", certificate.organizationalUnit)
        body.add("alternativeNames", json: list(certificate.alternativeNames).utf8)
        let digits = String(hexEncoding: certificate.fingerprint)
        body.add("sha256", digits)
        return body.bytes
    }

    private static func list(_ texts: [String]) -> String {
        "[" + texts.map(\.quotedForJSON).joined(separator: ",") + "]"
    }
}
