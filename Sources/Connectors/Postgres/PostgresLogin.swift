import Base
import CPostgres
import Glibc
import NodeSetup
import Policy
import Sinks

/// The options with which libpq connects. They leave nothing to the node's environment, password
/// file or client certificate, which would otherwise go to any server that a definition names.
struct PostgresLogin {
    /// What a sink and the login method both configure. The files are paths.
    private struct Settings {
        let database: String
        let user: String
        let usesTLS: Bool
        let serverName: String?
        let password: String?
        let certificate: String?
        let key: String?
        let authorities: String?
    }

    private static let fileBytesMax = 1 << 20
    /// A path that cannot exist. An empty one would select libpq's default.
    private static let noFile = "/dev/null/none"
    private static let systemAuthorities = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]

    /// libpq sends these variables to every server as settings, and has no option against that.
    static let settingVariables = ["PGTZ", "PGDATESTYLE", "PGGEQO"]

    private let call: apus_postgres
    private let serverName: String?
    private var options: [String: String]

    init(
        _ destination: PostgresDestination, application: String, _ secrets: SecretFolder,
        _ call: apus_postgres
    ) throws(ConnectorFailure) {
        let tls = destination.tls
        let settings = try Settings(
            database: destination.database, user: destination.user, usesTLS: tls != nil,
            serverName: tls?.serverName, password: destination.password.map(secrets.line),
            certificate: (tls?.identity?.certificate).map(secrets.path),
            key: (tls?.identity?.key).map(secrets.path),
            authorities: tls?.authorities.map(secrets.path))
        try self.init(settings, application: application, call)
    }

    /// For the login method `postgres`.
    init(_ options: PostgresConfiguration, _ call: apus_postgres) throws(ConnectorFailure) {
        let settings = try Settings(
            database: options.database, user: options.user, usesTLS: options.usesTLS,
            serverName: options.serverName.isEmpty ? nil : options.serverName,
            password: Self.read(options.passwordFile, SecretFile.line),
            certificate: Self.read(options.certificateFile) { $1 },
            key: Self.read(options.keyFile) { $1 },
            authorities: Self.read(options.authoritiesFile) { $1 })
        try self.init(settings, application: "apus-login", call)
    }

    /// Returns nil for an empty path. `value` takes the contents and the path of the file.
    private static func read(_ path: String, _ value: ([UInt8], String) throws -> String)
        throws(ConnectorFailure) -> String?
    {
        do {
            return path.isEmpty ? nil : try value(FileBytes.read(path, limit: fileBytesMax), path)
        } catch {
            throw ConnectorFailure(.configuration, "\(error)")
        }
    }

    private init(_ settings: Settings, application: String, _ call: apus_postgres)
        throws(ConnectorFailure)
    {
        guard getenv("PGSERVICE") == nil else {
            throw ConnectorFailure(
                .configuration,
                "libpq cannot ignore PGSERVICE; remove it from the node's environment")
        }
        self.call = call
        serverName = settings.serverName
        options = [
            "dbname": settings.database,
            "user": settings.user, "application_name": application, "client_encoding": "UTF8",
            "sslmode": settings.usesTLS ? "verify-full" : "prefer", "gssencmode": "disable",
            "passfile": Self.noFile, "sslcrl": Self.noFile, "keepalives_idle": "30",
        ]
        options["password"] = settings.password ?? ""
        options["sslcert"] = settings.certificate ?? Self.noFile
        options["sslkey"] = settings.key ?? Self.noFile
        let authorities =
            settings.authorities ?? Self.systemAuthorities.first(where: FileBytes.exists)
        // With CAs, `prefer` would verify the server, and do without TLS if that fails.
        options["sslrootcert"] = (settings.usesTLS ? authorities : nil) ?? Self.noFile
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

    /// Tries the servers from the index `first` on, until `accept` takes a connection. Returns the
    /// index of that server too.
    func connect<Accepted>(
        to peers: [RemoteAddress], from first: Int, timeout: Duration, _ cancellation: Cancellation,
        accept: (PostgresConnection) throws(ConnectorFailure) -> Accepted
    ) throws(ConnectorFailure) -> (Int, Accepted) {
        var failures: [ConnectorFailure] = []
        for index in Array(first..<peers.count) + Array(0..<first) {
            let peer = peers[index]
            let deadline = Deadline(timeout, for: "PostgreSQL at \(peer)", cancellation)
            do {
                return try deadline.connect(to: peer.host) { address throws(ConnectorFailure) in
                    let opened = try PostgresConnection(
                        call, login: text(for: peer, at: address), peer: peer, deadline.renewed)
                    return (index, try accept(opened))
                }
            } catch {
                failures.append(error)
            }
        }
        // A refused login says more than a server that is down. No message has been sent, so the
        // failure has no suspect.
        let reasons = failures.map(\.reason).joined(separator: "; ")
        throw failures.first { $0.kind == .configuration } ?? ConnectorFailure(.temporary, reasons)
    }

    /// A connection string. Unlike libpq's other forms, it can set an option to nothing.
    private func text(for peer: RemoteAddress, at address: IPAddress) -> String {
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
