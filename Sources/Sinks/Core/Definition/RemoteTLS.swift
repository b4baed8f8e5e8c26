/// The `tls` of a definition: `true`, or an object. The server's certificate is always verified.
package struct RemoteTLS: Sendable {
    /// Nil for the system's CAs.
    package private(set) var authorities: SecretFolder.File?
    package private(set) var identity: (certificate: SecretFolder.File, key: SecretFolder.File)?
    /// The name that the certificate must have, if it is not the host of the address.
    package private(set) var serverName: String?
    package private(set) var alpn: String?

    /// Nil without TLS. `extras` are the optional fields that the connector supports.
    init?(in parent: DefinitionReader, extras: [String] = []) throws(DefinitionError) {
        guard parent["tls"]?.kind == .object else {
            guard try parent.flag("tls") == true else { return nil }
            return
        }
        let tls = try parent.object(
            "tls", ["authoritiesFile", "certificateFile", "keyFile"] + extras)
        authorities = try tls.file("authoritiesFile")
        switch (try tls.file("certificateFile"), try tls.file("keyFile")) {
        case (let certificate?, let key?): identity = (certificate, key)
        case (nil, nil): break
        case (nil, _): throw tls.missing("certificateFile", example: "client.pem")
        case (_, nil): throw tls.missing("keyFile", example: "client.key")
        }
        serverName = try tls.value("serverName", Self.name)
        alpn = try tls.value("alpn", Self.name)
    }

    private static func name(_ text: String) throws(DefinitionError) -> String {
        guard text.isWord(orHas: "._-:/"), text.utf8.count <= 255 else {
            throw DefinitionError("is not a valid name", "use 1 to 255 letters, digits and ._-")
        }
        return text
    }
}
