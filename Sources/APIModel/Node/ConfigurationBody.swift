/// The options of a node that are in force.
package struct ConfigurationBody: ResponseBody {
    package let listeners: [ListenerBody]
    package let authentication, webhooks: [OptionBody]
    package var certificates: [CertificateBody] = []
    package let origin: Inline<NodeOrigin>

    package init(
        listeners: [ListenerBody], authentication: [OptionBody], webhooks: [OptionBody],
        origin: Inline<NodeOrigin>
    ) {
        self.listeners = listeners
        self.authentication = authentication
        self.webhooks = webhooks
        self.origin = origin
    }
}

/// A listener with its options.
package struct ListenerBody: ResponseBody {
    package let name, kind, address: String
    package let tls: Bool
    package let options: [OptionBody]

    package init(name: String, kind: String, address: String, tls: Bool, options: [OptionBody]) {
        self.name = name
        self.kind = kind
        self.address = address
        self.tls = tls
        self.options = options
    }
}

/// An option with its value.
package struct OptionBody: ResponseBody {
    package let name, value, description: String
    package let isDefault: Bool

    package init(name: String, value: String, description: String, isDefault: Bool) {
        self.name = name
        self.value = value
        self.description = description
        self.isDefault = isDefault
    }
}

/// When a file that a listener uses for TLS expires.
package struct CertificateBody: ResponseBody {
    package let listener, path, kind: String
    package let expiresAt: UInt64

    package init(listener: String, path: String, kind: String, expiresAt: UInt64) {
        self.listener = listener
        self.path = path
        self.kind = kind
        self.expiresAt = expiresAt
    }
}
