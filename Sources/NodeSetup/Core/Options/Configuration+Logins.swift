/// The login methods of a node, which can differ between its listeners.
extension Configuration {
    /// The methods of `authentication.order` and of all listeners.
    package var loginMethods: Set<AuthenticationMethod> {
        Set(authentication.order + listeners.flatMap(\.authentication))
    }

    /// Whether no method verifies a name, so that a client may claim one. Otherwise an open
    /// listener would give out the rights and sessions of another listener's users.
    package var isAnonymousOnly: Bool { loginMethods == [.anonymous] }

    /// Whether a `tenant/` prefix selects a tenant, but not for the clients of the login service.
    var doubtsServicePrefix: Bool {
        loginMethods.contains(.http) && tenancy.fromUsername && !tenancy.isFromUsernameExplicit
    }

    /// The options of each listener that has its own methods, by its name.
    package var listenerAuthentication: [String: Authentication] {
        var all: [String: Authentication] = [:]
        for listener in listeners where !listener.authentication.isEmpty {
            all[listener.name] = authentication
            all[listener.name]?.order = listener.authentication
            all[listener.name]?.anonymous = listener.anonymous ?? authentication.anonymous
        }
        return all
    }

    var clientListeners: [ListenerConfiguration] { listeners.filter(\.kind.isForClients) }
    var clientListenerNames: [String] { clientListeners.map(\.name) }

    /// Whether a listener has the method `anonymous` only because nothing else is configured.
    package func hasDefaultMethod(_ listener: ListenerConfiguration) -> Bool {
        listener.authentication.isEmpty && authentication.isDefault
    }

    /// The options that apply to the clients of a listener.
    package func authentication(of listener: ListenerConfiguration) -> Authentication {
        listenerAuthentication[listener.name] ?? authentication
    }
}

extension Configuration.Authentication {
    /// Whether the operator has named neither a method nor where anonymous clients may connect.
    package var isDefault: Bool { !isExplicit && isOpen && anonymous == .loopback }

    /// Whether `anonymous` is the only method.
    var isOpen: Bool { !order.isEmpty && order.allSatisfy { $0 == .anonymous } }
}
