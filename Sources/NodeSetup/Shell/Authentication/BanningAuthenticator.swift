import Base
import Policy

/// Where a ban was made.
enum BanSource {
    case file
    case store

    /// Adds the source to a text for the log, which otherwise names only the ban file's option.
    func describe(_ text: String) -> String {
        self == .store ? text + " in the cluster's stored bans; see 'apus ctl bans list'" : text
    }

    /// No option governs a stored ban.
    func refusal(_ text: String) -> AuthenticationRefusal {
        .banned(describe(text)).naming(option: self == .file ? "authentication.banFile" : "")
    }
}

/// Wraps an authenticator and rejects banned clients. Bans that need no verified identity are
/// checked before authentication, and the rest after it.
struct BanningAuthenticator: Authenticator {
    let inner: any Authenticator
    /// The ban checks before (`bansRequest`) and after (`bansClient`) authentication.
    let bansRequest: @Sendable (AuthenticationRequest) -> BanSource?
    let bansClient: @Sendable (ClientIdentity) -> BanSource?
    /// Where a certificate in DER is banned, for the whole cluster or for a tenant.
    let bansCertificate: @Sendable ([UInt8], TenantName?) -> BanSource?

    var methods: [String] { inner.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if let source = bansRequest(request) {
            return .refused(source.refusal("banned by client ID or address"))
        }
        let certificate = request.certificate?.der ?? []
        if let source = bansCertificate(certificate, nil) {
            return .refused(source.refusal("banned by certificate"))
        }
        let (clientID, address) = (request.clientID, request.address)
        let check = LoginCheck { [bansClient, bansCertificate] principal in
            let client = ClientIdentity(principal, clientID: clientID, address: address)
            var refusal =
                bansCertificate(certificate, principal.tenant)?.refusal("banned by certificate")
                ?? bansClient(client)?.refusal("banned by name")
            refusal?.principal = principal
            return refusal
        }
        return inner.authenticate(request) { completion(check.apply($0)) }.map(check.apply)
    }
}
