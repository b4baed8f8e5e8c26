import Base
import Policy

/// The options under `authentication.postgres`. An empty text is unset.
package struct PostgresConfiguration: Equatable, Sendable {
    /// How a hash was computed that does not name its format.
    package enum Hash: String, CaseIterable, Sendable {
        case auto, plain, md5, sha1, sha256, sha512
        case pbkdf2MD5 = "pbkdf2-md5"
        case pbkdf2SHA1 = "pbkdf2-sha1"
        case pbkdf2SHA224 = "pbkdf2-sha224"
        case pbkdf2SHA256 = "pbkdf2-sha256"
        case pbkdf2SHA384 = "pbkdf2-sha384"
        case pbkdf2SHA512 = "pbkdf2-sha512"
    }

    /// Whether the salt comes before or after the password, or is ignored.
    package enum SaltPosition: String, CaseIterable, Sendable {
        case prefix, suffix, none
    }

    /// How a PBKDF2 hash of mosquitto-go-auth holds its salt.
    package enum SaltEncoding: String, CaseIterable, Sendable {
        case base64, plain
    }

    package static let group = "authentication.postgres"
    /// The `LoginGrant.source` of the clients. They stay connected when the server changes.
    package static let source: UInt64 = 1
    /// As in a password file. The highest count takes seconds.
    package static let iterationCounts = 1...10_000_000

    package var address: [String] = []
    package var database = ""
    package var user = ""
    package var passwordFile = ""
    package var usesTLS = false
    package var authoritiesFile = ""
    package var certificateFile = ""
    package var keyFile = ""
    package var serverName = ""
    package var query = ""
    package var rulesQuery = ""
    package var aclDefault = IdentityFields.ACLDefault.deny
    package var tenant = ""
    package var hash = Hash.auto
    package var saltPosition = SaltPosition.suffix
    package var iterations = 4_096
    package var saltEncoding = SaltEncoding.base64
    package var timeout = Duration.seconds(2)
    package var cacheTime = Duration.zero
    package var connections = 8

    package init() {}

    /// The tenant of all users, or nil if `query` verifies the tenant. Parses the query.
    package var onlyTenant: TenantName? {
        (try? LoginQuery(query))?.uses(.tenant) == true ? nil : TenantName(tenant) ?? .standard
    }

    static let rows: [OptionRow<Configuration>] = [serverRows, queryRows, hashRows, limitRows]
        .joined().map { $0.nested(in: group, \.authentication.postgres) }

    private static let serverRows: [OptionRow<Self>] = [
        // A mistaken connection string may hold a password, so errors do not quote the value.
        OptionRow.list(
            "address", \.address, "HOST or HOST:PORT", .reload,
            "PostgreSQL servers for the method `postgres`. Apus uses one that accepts connections.",
            print: { $0 }, parse: { $0.contains(where: "/@= ".contains) ? nil : $0 }
        ).concealed { $0 },
        .text("database", \.database, "a name", .reload, "The database with the users."),
        .text("user", \.user, "a name", .reload, "The role with which Apus connects."),
        .text("passwordFile", \.passwordFile, "a path", .reload, "File with the role's password."),
        .flag(
            "tls", \.usesTLS, .reload,
            "Requires TLS, and verifies the server. Otherwise TLS is used if the server offers "
                + "it, without verification."),
        .text(
            "authoritiesFile", \.authoritiesFile, "a path", .reload,
            "CA certificates in PEM format that verify the server. Defaults to the system's."),
        .text(
            "certificateFile", \.certificateFile, "a path", .reload,
            "Client certificate that Apus presents to the server."),
        .text("keyFile", \.keyFile, "a path", .reload, "Private key of `certificateFile`."),
        .text(
            "serverName", \.serverName, "a name", .reload,
            "The name in the server's certificate, if it is not the host of `address`."),
    ]

    private static let queryRows: [OptionRow<Self>] = [
        .text(
            "query", \.query, "a SELECT statement", .reload,
            "Returns the client's `password_hash`, and optionally `salt` and `is_superuser`."),
        .text(
            "rulesQuery", \.rulesQuery, "a SELECT statement", .reload,
            "Returns access rules, which restrict the client further."),
        .choice(
            "aclDefault", \.aclDefault, .reload,
            "For rules in EMQX's columns: `allow` leaves actions that no rule matches to the "
                + "operator's rules."),
        .text(
            "tenant", \.tenant, "a tenant name", .reload,
            "The tenant of all users, unless `query` uses `${tenant}`. If unset, it is `default`."
        ) { TenantName($0) != nil },
    ]

    private static let hashRows: [OptionRow<Self>] = [
        .choice(
            "hash", \.hash, .reload,
            "How the hashes were computed that do not name their format. `auto` refuses them."),
        .choice(
            "saltPosition", \.saltPosition, .reload,
            "For `plain`, MD5 and SHA: whether the salt comes before or after the password."),
        .integer(
            "iterations", \.iterations, iterationCounts, .reload,
            "The iteration count of hexadecimal PBKDF2 hashes."),
        .choice(
            "saltEncoding", \.saltEncoding, .reload,
            "How the PBKDF2 hashes of mosquitto-go-auth hold their salt."),
    ]

    private static let limitRows: [OptionRow<Self>] = [
        .duration(
            "timeout", \.timeout, .milliseconds(50)...(.seconds(30)), .reload,
            "Time limit for connecting to a server, and for the queries of a login."),
        .duration(
            "cacheTime", \.cacheTime, .zero...(.seconds(86_400)), .reload,
            "How long a successful login can be repeated without a query. 0 disables the cache. "
                + "A client that logs in from the cache keeps those rules until it disconnects."),
        .integer(
            "connections", \.connections, 1...64, .reload,
            "Maximum number of connections to the database. Further logins wait."),
    ]
}
