import Base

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

    var methods: [String] { inner.methods }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if let source = bansRequest(request) {
            return .refused(source.refusal("banned by client ID or address"))
        }
        let check = BanCheck(
            clientID: request.clientID, address: request.address, bans: bansClient)
        return inner.authenticate(request) { completion(check.applyBans($0)) }.map(check.applyBans)
    }
}

/// Applies the ban check to one client's authentication results, including those from later steps
/// of an exchange.
private struct BanCheck: Sendable {
    let clientID: String
    let address: IPAddress?
    let bans: @Sendable (ClientIdentity) -> BanSource?

    @Sendable
    func applyBans(_ result: AuthenticationResult) -> AuthenticationResult {
        switch result {
        case .accepted(let principal, _):
            let identity = ClientIdentity(
                principal, clientID: clientID, address: address)
            return bans(identity).map { .refused($0.refusal("banned by name")) } ?? result
        case .challenge(let data, let exchange):
            return .challenge(data: data, Exchange(inner: exchange, check: self))
        case .refused, .notMine: return result
        }
    }

    private struct Exchange: AuthenticationExchange {
        let inner: any AuthenticationExchange
        let check: BanCheck

        func receive(
            _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
        ) -> AuthenticationResult? {
            inner.receive(data) { completion(check.applyBans($0)) }.map(check.applyBans)
        }
    }
}
