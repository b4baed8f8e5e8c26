import Policy

/// Applies a further check to one client's authentication results, including those from later
/// steps of an exchange.
struct LoginCheck: Sendable {
    /// Returns nil if the authenticated client may connect.
    let refusal: @Sendable (Principal) -> AuthenticationRefusal?

    @Sendable
    func apply(_ result: AuthenticationResult) -> AuthenticationResult {
        switch result {
        case .accepted(let principal, _): refusal(principal).map { .refused($0) } ?? result
        case .challenge(let data, let exchange):
            .challenge(data: data, Exchange(inner: exchange, check: self))
        case .refused, .notMine: result
        }
    }

    private struct Exchange: AuthenticationExchange {
        let inner: any AuthenticationExchange
        let check: LoginCheck

        func receive(
            _ data: [UInt8], _ completion: @escaping AuthenticationCompletion
        ) -> AuthenticationResult? {
            inner.receive(data) { completion(check.apply($0)) }.map(check.apply)
        }
    }
}
