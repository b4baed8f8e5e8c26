import Base
import CPostgres
import Glibc
import Sinks

/// The options with which libpq connects. They leave nothing to the node's environment, password
/// file or client certificate, which would otherwise go to any server that a definition names.
struct PostgresLogin {
    /// A path that cannot exist. An empty one would select libpq's default.
    private static let noFile = "/dev/null/none"
    private static let systemAuthorities = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]

    /// libpq sends these variables to every server as settings, and has no option against that.
    static let settingVariables = ["PGTZ", "PGDATESTYLE", "PGGEQO"]

    private let serverName: String?
    private var options: [String: String]

    init(
        _ destination: PostgresDestination, application: String, _ secrets: SecretFolder,
        _ call: apus_postgres
    ) throws(ConnectorFailure) {
        guard getenv("PGSERVICE") == nil else {
            throw ConnectorFailure(
                .configuration,
                "libpq cannot ignore PGSERVICE; remove it from the node's environment")
        }
        let tls = destination.tls
        serverName = tls?.serverName
        options = [
            "dbname": destination.database,
            "user": destination.user, "application_name": application, "client_encoding": "UTF8",
            "sslmode": tls == nil ? "disable" : "verify-full", "gssencmode": "disable",
            "passfile": Self.noFile, "sslcrl": Self.noFile, "keepalives_idle": "30",
        ]
        options["password"] = try destination.password.map(secrets.line) ?? ""
        options["sslcert"] = try (tls?.identity?.certificate).map(secrets.path) ?? Self.noFile
        options["sslkey"] = try (tls?.identity?.key).map(secrets.path) ?? Self.noFile
        options["sslrootcert"] =
            try tls?.authorities.map(secrets.path)
            ?? Self.systemAuthorities.first(where: FileBytes.exists) ?? Self.noFile
        guard let defaults = call.conndefaults() else { return }
        defer { call.conninfoFree(defaults) }
        var option = defaults
        while let keyword = option.pointee.keyword {
            let name = String(cString: keyword)
            if let variable = option.pointee.envvar, getenv(variable) != nil, options[name] == nil {
                options[name] = String(nullable: option.pointee.compiled)
            }
            option += 1
        }
    }

    /// A connection string. Unlike libpq's other forms, it can set an option to nothing.
    func text(for peer: RemoteAddress, at address: IPAddress) -> String {
        let server = [
            "host": serverName ?? peer.host, "hostaddr": address.description,
            "port": String(peer.port),
        ]
        return options.merging(server) { $1 }.map { name, value in
            let escaped = value.unicodeScalars.map { $0 == "'" || $0 == "\\" ? "\\\($0)" : "\($0)" }
            return "\(name)='\(escaped.joined())'"
        }.joined(separator: " ")
    }
}
