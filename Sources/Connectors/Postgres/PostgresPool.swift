import Base
import CPostgres
import Integrations
import NodeSetup
import Policy
import Sinks

/// The connections of the login method `postgres`. Safe to use from several threads. It opens a
/// connection only if none is idle, so it never has more than there are threads.
///
/// A thread closes idle connections. While logins use a standby because an earlier server of the
/// list has failed, that thread also returns them to the earlier server once it is a primary.
package final class PostgresPool: LoginDatabase {
    /// A connection, and the index of its server.
    private struct Link: Sendable {
        let reader: PostgresReader
        let server: Int
        var usedAt = Deadline.now
    }

    private struct State {
        /// The most recently used comes last, so that the others can become idle.
        var idle: [Link] = []
        /// The server that accepted the last connection. It is tried first.
        var preferred = 0
        /// Whether `preferred` is a standby, and not the first server.
        var isOnFallback = false
        var probedAt = Deadline.now
        var hasThread = false
    }

    /// PgBouncer's default pool has 20 connections, which a few nodes could hold between them.
    /// Logins wait for one until `timeout`, so the others must give theirs up within seconds.
    private static let idleTimeMax = Duration.seconds(2)
    private static let reviewInterval = Duration.seconds(1)
    /// Each probe starts a process on the server.
    private static let probeInterval = Duration.seconds(5)

    private let options: PostgresConfiguration
    private let peers: [RemoteAddress]
    private let statements: [String]
    private let call: apus_postgres
    private let state = Guarded(State())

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
        if let link = state.withLock({ $0.idle.popLast() }) {
            do {
                return try run(parameters, on: link)
            } catch {
                // The server may have closed the connection meanwhile.
                guard error.cause == .server(.aborted) else { throw error }
            }
        }
        let link: Link
        do {
            let (opened, isStandby) = try open(peers, from: state.withLock { $0.preferred })
            link = opened
            prefer(link.server, isStandby: isStandby)
        } catch {
            throw DatabaseFailure(.server(.unreachable), error.reason)
        }
        return try run(parameters, on: link)
    }

    private func run(_ parameters: [[[UInt8]?]], on link: Link) throws(DatabaseFailure)
        -> [DatabaseRows]
    {
        let outcome: PostgresReader.Outcome
        do {
            outcome = try link.reader.run(parameters)
        } catch {
            let isTimeout = error.suspect == .size
            // If the server has vanished, each idle connection would cost another login.
            if isTimeout { closeIdle { _ in true } }
            throw DatabaseFailure(.server(isTimeout ? .unavailable : .aborted), error.reason)
        }
        giveBack(link)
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
    private func open(_ servers: [RemoteAddress], from first: Int) throws(ConnectorFailure)
        -> (Link, isStandby: Bool)
    {
        let (index, opened) = try PostgresLogin(options, call).connect(
            to: servers, from: first, timeout: options.timeout, Cancellation()
        ) { connection throws(ConnectorFailure) -> (reader: PostgresReader, isStandby: Bool) in
            let reader = try PostgresReader(call, connection, statements, timeout: options.timeout)
            return (reader, peers.count > 1 ? try reader.isStandby() : false)
        }
        return (Link(reader: opened.reader, server: index), opened.isStandby)
    }

    private func prefer(_ server: Int, isStandby: Bool) {
        state.withLock {
            $0.preferred = server
            $0.isOnFallback = isStandby && server > 0
        }
        closeIdle { $0.server != server }
    }

    // MARK: Idle connections

    private func giveBack(_ link: Link) {
        let needsThread = state.withLock { state in
            guard link.server == state.preferred else { return false }
            state.idle.append(Link(reader: link.reader, server: link.server))
            return !exchange(&state.hasThread, with: true)
        }
        guard needsThread else { return }
        let hasStarted = DetachedThread.start(name: "postgres-pool") { [weak self] in
            repeat { BlockingPool.pause(Self.reviewInterval) } while self?.review() == true
        }
        if !hasStarted { state.withLock { $0.hasThread = false } }
    }

    /// Returns whether another review must follow.
    private func review() -> Bool {
        let now = Deadline.now
        // The newest stays, so that logins go on while the server has no free connection.
        let newest = state.withLock { $0.idle.last?.usedAt }
        closeIdle { $0.usedAt != newest && now - $0.usedAt >= Self.idleTimeMax }
        let fallback = state.withLock { state -> Int? in
            guard state.isOnFallback, now - state.probedAt >= Self.probeInterval else { return nil }
            state.probedAt = now
            return state.preferred
        }
        if let fallback { leave(fallback) }
        return state.withLock {
            $0.hasThread = $0.idle.count > 1 || $0.isOnFallback
            return $0.hasThread
        }
    }

    private func leave(_ fallback: Int) {
        let primary = (0..<fallback).first { (try? open([peers[$0]], from: 0))?.isStandby == false }
        if let primary { prefer(primary, isStandby: false) }
    }

    /// Closing writes to the socket, so it happens outside the lock.
    private func closeIdle(where isClosed: (Link) -> Bool) {
        let before = state.withLock { state in
            let kept = state.idle.filter { !isClosed($0) }
            return exchange(&state.idle, with: kept)
        }
        withExtendedLifetime(before) {}
    }
}
