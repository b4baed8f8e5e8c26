import Policy

/// The authenticators and the authorizer that need libraries of a higher layer: JWT, HTTP callbacks
/// and PostgreSQL. `AccessControl` loads them with its files, so a reload replaces all or none.
package struct ExternalAccess: Sendable {
    /// Builds what a configuration asks for. May read files, but must not wait for the network.
    package typealias Loader = @Sendable (Configuration) -> Result<ExternalAccess, PolicyFileError>

    package var jwt: (any Authenticator)?
    package var http: (any Authenticator)?
    /// Makes the authenticator for one place in an order of methods.
    package var postgres: (@Sendable (PasswordAuthenticator, _ isLast: Bool) -> any Authenticator)?
    /// Only its `judge` is called, for actions that the rules have already allowed.
    package var authoriser: (any Authoriser)?
    /// The values of `LoginGrant.source` whose logins are valid.
    package var sources: Set<UInt64> = []

    package init() {}

    /// A program without a loader has none of these, and refuses their options.
    static func load(
        _ configuration: Configuration, with loader: Loader?
    ) throws(PolicyFileError) -> ExternalAccess {
        if let loader { return try loader(configuration).get() }
        let order = configuration.loginMethods
        if order.contains(where: \.isExternal) || !configuration.authorisation.http.url.isEmpty {
            throw PolicyFileError(
                path: "configuration",
                problem: "PostgreSQL logins, JWT and HTTP callbacks need the apus program",
                remedy: "remove their options, or supply an Authenticator or Authoriser")
        }
        return ExternalAccess()
    }

    /// Narrows the permissions that the operator's rules give to a client, by the rules of its
    /// grant and by the callback.
    package func restrict(_ permissions: Permissions, of client: ClientIdentity) -> Permissions {
        let rules = client.login?.grant?.rules
        if rules == nil, authoriser == nil { return permissions }
        let outer: CompiledPermissions?
        switch permissions {
        case .everything: outer = nil
        case .compiled(let compiled): outer = compiled
        // Rules cannot be combined with another authorizer's verdicts, so fail closed.
        case .ask: return .compiled(Self.noAccess)
        }
        return .compiled(
            CompiledPermissions(
                rules, of: client, within: outer, needsCallback: authoriser != nil))
    }

    private static let noAccess = CompiledPermissions(
        [AccessRule(isAllowing: false, actions: .connect, line: 0)], isDefaultAllow: false)
}
