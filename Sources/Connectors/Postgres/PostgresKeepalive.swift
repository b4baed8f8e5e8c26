import CPostgres
import Sinks

/// Makes the server close a connection that has died in the middle of a transaction.
///
/// No timeout of PostgreSQL runs inside an unfinished pipeline, and TCP's default keepalive takes
/// two hours. The transaction would keep its locks for that long. Belongs to one connection.
struct PostgresKeepalive {
    /// The raw value is the setting's name.
    private enum Setting: String, CaseIterable {
        case idle = "tcp_keepalives_idle"
        case interval = "tcp_keepalives_interval"
        case count = "tcp_keepalives_count"
        /// Keepalive does not run while a response is unacknowledged.
        case userTimeout = "tcp_user_timeout"
    }

    private static let probes: Int64 = 3
    /// The most that Linux accepts.
    private static let secondsMax: Int64 = 32_767

    /// Those that the server has. PostgreSQL 11 lacks the last, and other servers may lack all.
    private var settings: [Setting] = []

    init() {}

    init(askingOver connection: PostgresConnection, _ call: apus_postgres) throws(ConnectorFailure)
    {
        let names = Setting.allCases.map { "'\($0.rawValue)'" }.joined(separator: ", ")
        connection.queue("SELECT name FROM pg_catalog.pg_settings WHERE name IN (\(names))")
        var found: [String] = []
        _ = try connection.finish { result in
            found = (0..<call.ntuples(result)).map {
                String(nullable: call.getvalue(result, $0, 0))
            }
        }
        settings = found.compactMap(Setting.init)
    }

    /// With these, the transaction ends after twice that time without a sign of the client.
    func commands(idleMilliseconds: Int64) -> [String] {
        let seconds = min(max(idleMilliseconds / 1_000, 1), Self.secondsMax)
        return settings.map { setting in
            let value =
                switch setting {
                case .idle: seconds
                case .interval: max(seconds / Self.probes, 1)
                case .count: Self.probes
                case .userTimeout: 2 * seconds * 1_000
                }
            return "SET LOCAL \(setting.rawValue) = \(value)"
        }
    }
}
