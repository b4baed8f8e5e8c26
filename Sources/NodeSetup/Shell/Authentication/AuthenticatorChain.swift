import Policy

/// Tries authenticators in order. The first one that does not return `notMine` decides. If all
/// return `notMine`, the client is rejected.
package struct AuthenticatorChain: Authenticator {
    private let links: [any Authenticator]
    /// Whether the links see an empty user name as none.
    private let ignoresEmptyUsername: Bool

    package init(_ links: [any Authenticator], ignoresEmptyUsername: Bool = false) {
        self.links = links
        self.ignoresEmptyUsername = ignoresEmptyUsername
    }

    package var methods: [String] { links.flatMap(\.methods) }

    package func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard ignoresEmptyUsername, request.username == "" else {
            return ask(from: 0, request, completion)
        }
        var anonymous = request
        anonymous.username = nil
        return ask(from: 0, anonymous, completion)
    }

    private func ask(
        from start: Int, _ request: AuthenticationRequest,
        _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        for index in links.indices.dropFirst(start) {
            let response = links[index].authenticate(request) { result in
                guard case .notMine = result else { return completion(result) }
                if let next = ask(from: index + 1, request, completion) { completion(next) }
            }
            guard let response else { return nil }
            guard case .notMine = response else { return response }
        }
        if let method = request.method {
            return .refused(.badMethod("unsupported authentication method '\(method)'"))
        }
        return .refused(
            .notAuthorized("no method in authentication.order accepts the client's credentials"))
    }
}
