import Base
import CPostgres
import Integrations
import NodeSetup
import Policy
import Sinks

/// The connections of the login method `postgres`. Safe to use from several threads. It opens a
/// connection only if none is idle, so it never has more than there are threads.
package final class PostgresPool: LoginDatabase {
    private let options: PostgresConfiguration
    private let peers: [RemoteAddress]
    private let statements: [String]
    private let call: apus_postgres
    private let idle = Guarded<[PostgresReader]>([])
    /// The index of the server that accepted the last connection. It is tried first.
    private let preferred = Guarded(0)

    /// A `LoginDatabase.Factory`.
    package static func make(_ configuration: Configuration, statements: [String])
        throws(PolicyFileError) -> any LoginDatabase
    {
        let peers = try configuration.authentication.postgres.address.map(peer)
        do {
            return try PostgresPool(configuration, peers, statements)
        } catch {
            throw PolicyFileError(
                path: PostgresConfiguration.group, problem: error.reason,
                remedy: "the method postgres cannot work until this is corrected")
        }
    }

    private static func peer(_ text: String) throws(PolicyFileError) -> RemoteAddress {
        do {
            return try RemoteAddress(text, defaultPort: 5432)
        } catch {
            throw PolicyFileError(
                path: PostgresConfiguration.group + ".address", problem: error.problem,
                remedy: error.remedy)
        }
    }

    private init(_ configuration: Configuration, _ peers: [RemoteAddress], _ statements: [String])
        throws(ConnectorFailure)
    {
        options = configuration.authentication.postgres
        self.peers = peers
        self.statements = statements
        call = try PostgresConnection.library(at: configuration.sinks.postgresLibrary)
        _ = try PostgresLogin(options, call)
    }

    package func run(_ parameters: [[[UInt8]?]]) throws(DatabaseFailure) -> [DatabaseRows] {
        if let reader = idle.withLock({ $0.popLast() }) {
            do {
                return try run(parameters, on: reader)
            } catch {
                // The server may have closed the connection long ago.
                guard error.cause == .server(.aborted) else { throw error }
            }
        }
        let reader: PostgresReader
        do {
            reader = try open()
        } catch {
            throw DatabaseFailure(.server(.unreachable), error.reason)
        }
        return try run(parameters, on: reader)
    }

    private func run(_ parameters: [[[UInt8]?]], on reader: PostgresReader) throws(DatabaseFailure)
        -> [DatabaseRows]
    {
        let outcome: PostgresReader.Outcome
        do {
            outcome = try reader.run(parameters)
        } catch {
            let isTimeout = error.suspect == .size
            // If the server has vanished, each idle connection would cost another login.
            if isTimeout { while idle.withLock({ $0.popLast() }) != nil {} }
            throw DatabaseFailure(.server(isTimeout ? .unavailable : .aborted), error.reason)
        }
        idle.withLock { $0.append(reader) }
        return try outcome.mapError { DatabaseFailure(Self.cause(of: $0), $0.reason) }.get()
    }

    /// An error that a client's text may have caused must not open a circuit.
    private static func cause(of refusal: ConnectorFailure) -> DatabaseFailure.Cause {
        switch refusal.kind {
        case .configuration: .query
        case .message: .data
        case .temporary: refusal.suspect == .content ? .data : .server(.unavailable)
        }
    }

    /// Reads the files again, so that a new password needs no reload.
    private func open() throws(ConnectorFailure) -> PostgresReader {
        let login = try PostgresLogin(options, call)
        let (index, reader) = try login.connect(
            to: peers, from: preferred.withLock { $0 }, timeout: options.timeout, Cancellation()
        ) { connection throws(ConnectorFailure) in
            try PostgresReader(call, connection, statements, timeout: options.timeout)
        }
        preferred.withLock { $0 = index }
        return reader
    }
}
