import Policy

/// Passes a login to the methods of its listener.
struct ListenerAuthenticator: Authenticator {
    /// For the listeners that have no methods of their own.
    let standard: any Authenticator
    let byListener: [String: any Authenticator]

    var methods: [String] { Set(standard.methods + byListener.values.flatMap(\.methods)).sorted() }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        (byListener[request.listener] ?? standard).authenticate(request, completion)
    }
}
