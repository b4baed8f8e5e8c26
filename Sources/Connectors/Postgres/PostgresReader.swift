import Base
import CPostgres
import Integrations
import Sinks

/// Runs fixed queries on one connection, in one round trip and one transaction. Directly at a
/// server they stay prepared, which saves most of its work. Behind a pool, nothing outlives the
/// transaction. `PostgresPool` lends a reader to one thread at a time.
final class PostgresReader: @unchecked Sendable {
    /// A failure after which the connection can still be used, or the result of each query.
    typealias Outcome = Result<[DatabaseRows], ConnectorFailure>

    private let call: apus_postgres
    private let connection: PostgresConnection
    private let statements: [String]
    private let hasOwnSession: Bool
    private let timeoutCommand: String
    private var isPrepared = false

    init(
        _ call: apus_postgres, _ connection: PostgresConnection, _ statements: [String],
        timeout: Duration
    ) throws(ConnectorFailure) {
        self.call = call
        self.connection = connection
        self.statements = statements
        hasOwnSession = try connection.hasOwnSession()
        // The server gives up first. A process that waits for a lock does not notice a closed
        // connection, so abandoned ones would add up.
        let milliseconds = timeout.nanoseconds / 1_000_000 * 9 / 10
        timeoutCommand =
            "SELECT set_config('statement_timeout', '\(milliseconds)', \(!hasOwnSession))"
    }

    /// Whether the server replays another server's changes, and so may be behind.
    func isStandby() throws(ConnectorFailure) -> Bool {
        connection.queue("SELECT pg_is_in_recovery()")
        var value = ""
        _ = try connection.finish { value = String(nullable: call.getvalue($0, 0, 0)) }
        return value == "t"
    }

    /// Throws if the connection is lost.
    func run(_ parameters: [[[UInt8]?]]) throws(ConnectorFailure) -> Outcome {
        let wasPrepared = isPrepared
        queue(parameters)
        var results: [DatabaseRows?] = []
        let refusal = try connection.finish { results.append(rows(of: $0)) }
        if wasPrepared, let failure = refusal?.failure, failure.kind == .message {
            return .failure(failure)
        }
        isPrepared = hasOwnSession && refusal == nil
        if let failure = refusal?.failure {
            // A prepared statement keeps the types of a table that has been altered.
            guard wasPrepared, failure.suspect != .size else { return .failure(failure) }
            return try run(parameters)
        }
        let wanted = results.suffix(statements.count).compactMap { $0 }
        guard wanted.count == statements.count else {
            let reason = "a query returned more than \(DatabaseRows.bytesMax) bytes"
            return .failure(ConnectorFailure(.message, reason))
        }
        return .success(wanted)
    }

    /// The queries are the last commands.
    private func queue(_ parameters: [[[UInt8]?]]) {
        if !isPrepared { connection.queue(timeoutCommand) }
        guard hasOwnSession else {
            for (text, values) in zip(statements, parameters) {
                connection.queue(text, nullable: values)
            }
            return
        }
        if !isPrepared {
            connection.queue("DEALLOCATE ALL")
            for (index, text) in statements.enumerated() {
                connection.prepare(text, as: "apus\(index)")
            }
        }
        for (index, values) in parameters.enumerated() {
            connection.execute("apus\(index)", values)
        }
    }

    /// Returns nil for a result that is too large.
    private func rows(of result: OpaquePointer) -> DatabaseRows? {
        let columns = 0..<call.nfields(result)
        var rows: [[String?]] = []
        var bytes = 0
        for row in 0..<call.ntuples(result) {
            bytes += columns.reduce(0) { $0 + Int(call.getlength(result, row, $1)) }
            guard bytes <= DatabaseRows.bytesMax else { return nil }
            rows.append(
                columns.map {
                    call.getisnull(result, row, $0) == 1
                        ? nil : String(nullable: call.getvalue(result, row, $0))
                })
        }
        let names = columns.map { String(nullable: call.fname(result, $0)) }
        return DatabaseRows(columns: names, rows: rows)
    }
}
