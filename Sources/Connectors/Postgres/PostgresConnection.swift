import Base
import CPostgres
import Glibc
import Sinks

/// One connection of libpq in pipeline mode: commands are queued, and `finish` sends them and reads
/// their results. It cannot be used after a call has thrown. Used by one thread at a time.
final class PostgresConnection {
    /// The command that the server refused. It has skipped the later ones.
    struct Refusal {
        let command: Int
        let failure: ConnectorFailure
    }

    /// By the start of the SQLSTATE: bad data, a violated constraint or check option, a value
    /// beyond a limit, and an exception that a trigger raised.
    private static let messageStates = ["21", "22", "23", "44", "54", "P0"]
    private static let configurationStates = ["0A", "28", "3D", "3F", "42"]
    /// The classes that are about the connection, the transaction (such as a read-only one),
    /// concurrency, resources, locks, an operator or the server's files. No message causes them.
    private static let serverStates = ["08", "25", "26", "40", "53", "55", "57", "58", "72", "F0"]
    private static let timeoutState = "57014"
    private static let outOfMemoryState = "53200"
    /// libpq gives no SQLSTATE for a failed login.
    private static let loginProblems = [
        "password", "authentication", "pg_hba", "does not exist", "permission", "certificate",
        "support SSL", "private key",
    ]

    private let call: apus_postgres
    private let handle: OpaquePointer?
    private let peer: RemoteAddress
    private let deadline: Deadline
    private var transfer = TransferWatch()
    private var hasQueuedAll = true
    /// The parameters of one command, kept to save allocations.
    private var values = ByteWriter()
    private var starts: [UnsafePointer<CChar>?] = []
    private var lengths: [Int32] = []

    /// Loads libpq. An empty path selects the system's.
    static func library(at path: String) throws(ConnectorFailure) -> apus_postgres {
        var table = apus_postgres()
        if let error = apus_postgres_load(path.isEmpty ? "libpq.so.5" : path, &table) {
            throw ConnectorFailure(
                .configuration,
                "cannot load libpq 14 or newer (\(String(cString: error))); install the package "
                    + "libpq5, or set sinks.postgresLibrary")
        }
        return table
    }

    init(
        _ call: apus_postgres, login: String, peer: RemoteAddress, _ deadline: Deadline
    ) throws(ConnectorFailure) {
        self.call = call
        self.peer = peer
        self.deadline = deadline
        handle = call.connectStart(login)
        _ = call.setNoticeProcessor(handle, { _, _ in }, nil)
        var step = PGRES_POLLING_WRITING
        while step != PGRES_POLLING_OK {
            guard step != PGRES_POLLING_FAILED, call.status(handle) != CONNECTION_BAD else {
                let reason = lastError.reason
                let isLogin = Self.loginProblems.contains { reason.contains($0) }
                throw ConnectorFailure(isLogin ? .configuration : .temporary, reason)
            }
            try wait(for: step == PGRES_POLLING_READING ? POLLIN : POLLOUT, deadline)
            step = call.connectPoll(handle)
        }
        guard call.setnonblocking(handle, 1) == 0, call.enterPipelineMode(handle) == 1 else {
            throw lastError
        }
    }

    deinit { call.finish(handle) }

    /// Whether libpq has seen the connection end. A timeout does not end it.
    var isClosed: Bool { call.status(handle) == CONNECTION_BAD }

    /// Notices a connection that the server has closed.
    func check() throws(ConnectorFailure) {
        guard call.consumeInput(handle) == 1 else { throw lastError }
    }

    /// Makes a standby fail like a server that is down. libpq's `target_session_attrs` believes the
    /// greeting, which a connection pool keeps repeating after a failover.
    func requireWritable() throws(ConnectorFailure) {
        // Outside a transaction, a proxy may send the query to a replica.
        for command in ["BEGIN", "SHOW transaction_read_only", "ROLLBACK"] { queue(command) }
        var isReadOnly = false
        let refusal = try finish { result in
            guard call.ntuples(result) == 1 else { return }
            isReadOnly = String(nullable: call.getvalue(result, 0, 0)) == "on"
        }
        if let failure = refusal?.failure { throw ConnectorFailure(failure.kind, failure.reason) }
        guard isReadOnly else { return }
        throw ConnectorFailure(.temporary, "PostgreSQL at \(peer): session is read-only")
    }

    /// Whether settings and named statements outlive a transaction. A pool such as PgBouncer
    /// greets with a process ID of its own, because it may give each transaction another process.
    func hasOwnSession() throws(ConnectorFailure) -> Bool {
        queue("SELECT pg_backend_pid()")
        var process: Int32?
        _ = try finish { process = Int32(String(nullable: call.getvalue($0, 0, 0))) }
        return process == call.backendPID(handle)
    }

    /// Queues a command. It replaces the unnamed prepared statement.
    func queue(_ command: String, _ parameters: [String] = []) {
        queue(command, nullable: parameters.map { Array($0.utf8) })
    }

    func queue(_ command: String, nullable parameters: [[UInt8]?]) {
        bind([parameters])
        note(call.sendQueryParams(handle, command, Int32(starts.count), nil, starts, nil, nil, 0))
    }

    /// Queues two commands. The result of the second has the types of the parameters.
    func prepare(_ statement: String) {
        note(call.sendPrepare(handle, "", statement, 0, nil))
        note(call.sendDescribePrepared(handle, ""))
    }

    /// Queues the prepared statement. `formats` has 1 for a binary parameter, and 0 for text.
    func execute(_ rows: ArraySlice<[[UInt8]?]>, formats: [Int32]) {
        bind(rows)
        note(call.sendQueryPrepared(handle, "", Int32(starts.count), starts, lengths, formats, 0))
    }

    /// Queues the creation of a named statement; see `hasOwnSession`.
    func prepare(_ statement: String, as name: String) {
        note(call.sendPrepare(handle, name, statement, 0, nil))
    }

    /// Queues a named statement with parameters in text form.
    func execute(_ name: String, _ parameters: [[UInt8]?]) {
        bind([parameters])
        note(call.sendQueryPrepared(handle, name, Int32(starts.count), starts, nil, nil, 0))
    }

    /// Passes the result of each successful command to `body`.
    func finish(_ body: (OpaquePointer) -> Void = { _ in }) throws(ConnectorFailure) -> Refusal? {
        guard hasQueuedAll, call.pipelineSync(handle) == 1 else { throw lastError }
        var refusal: Refusal?
        var command = 0
        while true {
            do {
                try awaitResult()
            } catch {
                // A server that shuts down says why before it closes the connection.
                throw ConnectorFailure(
                    .temporary, (refusal?.failure ?? error).reason, suspect: error.suspect)
            }
            // Null separates the commands.
            guard let result = call.getResult(handle) else { continue }
            defer { call.clear(result) }
            switch call.resultStatus(result) {
            case PGRES_PIPELINE_SYNC: return refusal
            case PGRES_COMMAND_OK, PGRES_TUPLES_OK: body(result)
            case PGRES_PIPELINE_ABORTED: break
            case PGRES_FATAL_ERROR:
                refusal = refusal ?? Refusal(command: command, failure: failure(result))
            default:
                throw ConnectorFailure(.configuration, "postgres.statement cannot run in a batch")
            }
            command += 1
        }
    }

    private var lastError: ConnectorFailure {
        ConnectorFailure(
            .temporary, "PostgreSQL at \(peer): \(String(nullable: call.errorMessage(handle)))")
    }

    private func note(_ status: Int32) { if status != 1 { hasQueuedAll = false } }

    private func bind(_ rows: ArraySlice<[[UInt8]?]>) {
        values.removeAll()
        starts.removeAll(keepingCapacity: true)
        lengths.removeAll(keepingCapacity: true)
        for case let value? in rows.joined() {
            values.append(value)
            values.append(0 as UInt8)
        }
        var next = values.bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
        for value in rows.joined() {
            starts.append(value == nil ? nil : next)
            lengths.append(Int32(clamping: value?.count ?? 0))
            if let value { next = next?.advanced(by: value.count + 1) }
        }
    }

    private func awaitResult() throws(ConnectorFailure) {
        guard call.status(handle) == CONNECTION_OK else { throw lastError }
        guard call.isBusy(handle) == 1 else { return }
        var deadline = deadline.renewed
        while true {
            if transfer.hasAdvanced(call.socket(handle)) { deadline = deadline.renewed }
            // Flushing also reads, and so can complete the result.
            let unsent = call.flush(handle)
            guard unsent >= 0 else { throw lastError }
            try check()
            guard call.isBusy(handle) == 1 else { return }
            try wait(for: unsent > 0 ? POLLIN | POLLOUT : POLLIN, deadline, once: true)
        }
    }

    /// With `once`, it returns after one slice, because TLS may hold input that `poll` cannot see.
    private func wait(for events: Int32, _ deadline: Deadline, once: Bool = false)
        throws(ConnectorFailure)
    {
        var request = pollfd(fd: call.socket(handle), events: Int16(events), revents: 0)
        while poll(&request, 1, try deadline.slice()) <= 0, !once {}
    }

    private func failure(_ result: OpaquePointer) -> ConnectorFailure {
        let state = String(nullable: call.resultErrorField(result, Int32(UInt8(ascii: "C"))))
        let text = String(nullable: call.resultErrorField(result, Int32(UInt8(ascii: "M"))))
        guard !state.isEmpty else { return lastError }
        let reason = "PostgreSQL at \(peer) reports SQLSTATE \(state): \(text)"
        let group = String(state.prefix(2))
        if Self.messageStates.contains(group) { return ConnectorFailure(.message, reason) }
        if state == Self.timeoutState {
            return ConnectorFailure(.temporary, reason, suspect: .size)
        }
        if Self.serverStates.contains(group), state != Self.outOfMemoryState {
            return ConnectorFailure(.temporary, reason)
        }
        return ConnectorFailure(
            Self.configurationStates.contains(group) ? .configuration : .temporary, reason,
            suspect: .content)
    }
}
