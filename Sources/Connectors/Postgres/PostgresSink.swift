import Base
import CPostgres
import Sinks

/// Writes each batch in one transaction, with three round trips:
///
/// ```
///  BEGIN, lock and read the progress row, prepare the statement
///  the statement for each message or group, update the progress row
///  COMMIT, which a batch that has timed out therefore never gets
/// ```
/// Nothing outlives the transaction, so a connection pool or a changed table does no harm. If the
/// server refuses a row, the rows before it are committed without it.
///
/// Invariant: the progress row never passes a rejected message before that is a stored dead letter.
final class PostgresSink: SinkConnector {
    /// A row of the progress table: the last message that was written, and the latest time of all.
    private struct Progress {
        var sequence: Int64 = -1
        var milliseconds: Int64 = 0

        /// After a forced recovery, new messages may have old sequence numbers.
        func includes(_ id: SinkMessage.ID) -> Bool {
            id.sequence <= sequence && id.time.milliseconds <= milliseconds
        }

        mutating func add(_ id: SinkMessage.ID) {
            sequence = Int64(clamping: id.sequence)
            milliseconds = max(milliseconds, Int64(clamping: id.time.milliseconds))
        }
    }

    private static let groupRows = 32
    private static let byteaType: Oid = 17
    /// A transaction of this size takes no further row.
    private static let transactionBytesMax = 16 << 20
    private static let idleTimeoutState = "25P03"
    /// Bounds how long the locks of an owner that has vanished can hold up the next one.
    private static let idleFactorMax: Int64 = 32
    private static let rowLimits = 16...16_384

    private let destination: PostgresDestination
    private let name: String
    private let context: ConnectorContext
    private let call: apus_postgres
    /// The statement for `groupRows` messages, if it has such a form.
    private let groupStatement: String?
    private var connection: PostgresConnection?
    private var keepalive = PostgresKeepalive()
    /// The index of the address that was the primary last. It is tried first.
    private var primary = 0
    /// Shrinks after a refusal, because the rows after a refused one are sent in vain.
    private var rowsMax = rowLimits.upperBound
    /// The server counts the upload of a row as idle time, so a slow link needs this many times
    /// the timeout. It doubles whenever the server gives up, or may have.
    private var idleFactor: Int64 = 1

    init(_ destination: PostgresDestination, name: String, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        call = try PostgresConnection.library(at: context.postgresLibrary)
        groupStatement = destination.statement.text(rows: Self.groupRows)
        self.destination = destination
        self.name = context.remoteName(name)
        self.context = context
        _ = try PostgresLogin(destination, application: name, context.secrets, call)
    }

    func close() { connection = nil }

    func maintain() throws(ConnectorFailure) {
        do {
            if let connection { return try connection.check() }
            // Reports a missing table or column before the first message.
            let connection = try open()
            _ = try begin(connection, queue: nil)
            try rollBack(connection)
        } catch {
            close()
            throw error
        }
    }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult { send(batch, isDryRun: false) }

    func dryRun(_ batch: ArraySlice<SinkMessage>) -> SendResult { send(batch, isDryRun: true) }

    private func send(_ batch: ArraySlice<SinkMessage>, isDryRun: Bool) -> SendResult {
        var idleEnd = Instant.distantFuture
        do {
            let connection = try open()
            idleEnd = Deadline.now + destination.timeout * idleFactor
            return try write(batch.prefix(rowsMax), to: connection, isDryRun: isDryRun)
        } catch {
            // With TLS, the close often hides the server's error.
            let isLateClose = connection?.isClosed == true && Deadline.now >= idleEnd
            if isLateClose || error.reason.contains("SQLSTATE \(Self.idleTimeoutState)") {
                idleFactor = min(2 * idleFactor, Self.idleFactorMax)
            }
            if error.kind != .message { close() }
            return SendResult(handled: 0, failure: error)
        }
    }

    private func open() throws(ConnectorFailure) -> PostgresConnection {
        if let connection { return connection }
        let login = try PostgresLogin(destination, application: name, context.secrets, call)
        let (index, opened) = try login.connect(
            to: destination.addresses, from: primary, timeout: destination.timeout,
            context.cancellation
        ) { opened throws(ConnectorFailure) in
            try opened.requireWritable()
            return opened
        }
        keepalive = try PostgresKeepalive(askingOver: opened, call)
        connection = opened
        primary = index
        return opened
    }

    private func write(
        _ batch: ArraySlice<SinkMessage>, to connection: PostgresConnection, isDryRun: Bool,
        isRetry: Bool = false
    ) throws(ConnectorFailure) -> SendResult {
        guard let first = batch.first?.id else { return SendResult(handled: 0) }
        let queue = "\(name)-\(first.incarnation)-\(first.partition)"
        let (formats, stored) = try begin(connection, queue: queue)
        var rejections: [SendResult.Rejection] = []
        var offsets: [Int] = []
        var rows: [[[UInt8]?]] = []
        var handled = 0
        var bytes = 0
        var progress = stored
        for message in batch {
            guard bytes < Self.transactionBytesMax, rows.count < Self.rowLimits.upperBound else {
                break
            }
            do {
                let own = try self.rows(for: message, formats: formats)
                if !rejections.isEmpty, destination.progressTable != nil { break }
                // In a sink for all tenants, which has no such table, sequence numbers repeat.
                if destination.progressTable == nil || !progress.includes(message.id) {
                    rows += own
                    offsets += repeatElement(handled, count: own.count)
                    bytes += own.joined().reduce(0) { $0 + ($1?.count ?? 0) }
                    progress.add(message.id)
                }
            } catch {
                rejections.append(.init(offset: handled, reason: error.reason))
            }
            handled += 1
        }
        let isGrouped = execute(rows, formats: formats, on: connection)
        if let table = destination.progressTable {
            connection.queue(
                "UPDATE \(table) SET sequence = $2, milliseconds = $3 WHERE queue = $1",
                [queue, "\(progress.sequence)", "\(progress.milliseconds)"])
        }
        guard let refusal = try end(connection, isDryRun: isDryRun) else {
            rowsMax = min(rowsMax * 2, Self.rowLimits.upperBound)
            return SendResult(handled: handled, rejections: rejections, wroteNothing: rows.isEmpty)
        }
        try rollBack(connection)
        if isGrouped {
            // Only a statement for each row shows which one is refused.
            rowsMax /= 2
            return try write(batch, to: connection, isDryRun: isDryRun)
        }
        // A deferred constraint fails at COMMIT, and the caller then finds the row by halving.
        guard refusal.failure.kind != .temporary, refusal.command < offsets.count, !isRetry else {
            throw refusal.failure
        }
        let offset = offsets[refusal.command]
        rowsMax = max(offset, Self.rowLimits.lowerBound)
        let before = try write(
            batch.prefix(offset), to: connection, isDryRun: isDryRun, isRetry: true)
        guard before.handled == offset else { return before }
        // Row security or the syntax of a type give the same errors as a missing privilege.
        let evidence: Blame.Evidence = refusal.failure.kind == .message ? .refused : .doubtful
        return SendResult(
            handled: offset + 1,
            rejections: before.rejections + [
                .init(offset: offset, reason: refusal.failure.reason, evidence)
            ], wroteNothing: before.wroteNothing)
    }

    /// Runs the queued commands, and ends the transaction if none was refused.
    private func end(_ connection: PostgresConnection, isDryRun: Bool) throws(ConnectorFailure)
        -> PostgresConnection.Refusal?
    {
        if let refusal = try connection.finish() { return refusal }
        if isDryRun { connection.queue("SET CONSTRAINTS ALL IMMEDIATE") }
        connection.queue(isDryRun ? "ROLLBACK" : "COMMIT")
        return try connection.finish().map { .init(command: .max, failure: $0.failure) }
    }

    /// Queues the statements for some rows. Returns false if there is one for each row.
    private func execute(_ rows: [[[UInt8]?]], formats: [Int32], on connection: PostgresConnection)
        -> Bool
    {
        let size = Self.groupRows
        // Preparing pays only for several groups, and not soon after a refusal.
        let pays = rows.count >= 4 * size && rowsMax == Self.rowLimits.upperBound
        let group = pays ? groupStatement : nil
        let singles = group == nil ? rows.count : rows.count % size
        for index in 0..<singles { connection.execute(rows[index...index], formats: formats) }
        guard let group else { return false }
        connection.prepare(group)
        let formats = Array(repeatElement(formats, count: size).joined())
        for start in stride(from: singles, to: rows.count, by: size) {
            connection.execute(rows[start..<start + size], formats: formats)
        }
        return true
    }

    /// Returns the format of each parameter, and the partition's row of the progress table.
    private func begin(
        _ connection: PostgresConnection, queue: String?
    ) throws(ConnectorFailure) -> (formats: [Int32], stored: Progress) {
        // An owner that has vanished or given up must not keep its locks.
        let milliseconds = destination.timeout.nanoseconds / 1_000_000
        connection.queue("BEGIN")
        let idle = min(milliseconds * idleFactor, Int64(Int32.max))
        connection.queue("SET LOCAL idle_in_transaction_session_timeout = \(idle)")
        connection.queue("SET LOCAL statement_timeout = \(milliseconds)")
        for command in keepalive.commands(idleMilliseconds: idle) { connection.queue(command) }
        if let table = destination.progressTable, let queue {
            connection.queue(
                "INSERT INTO \(table) AS p (queue, sequence, milliseconds) VALUES ($1, -1, 0) "
                    + "ON CONFLICT (queue) DO UPDATE SET sequence = p.sequence "
                    + "RETURNING sequence, milliseconds", [queue])
        }
        connection.prepare(destination.statement.text)
        var (formats, stored) = ([Int32](), Progress())
        let refusal = try connection.finish { result in
            if call.ntuples(result) == 1 {
                stored.sequence = Int64(String(nullable: call.getvalue(result, 0, 0))) ?? -1
                stored.milliseconds = Int64(String(nullable: call.getvalue(result, 0, 1))) ?? 0
            }
            formats = (0..<call.nparams(result)).map {
                call.paramtype(result, $0) == Self.byteaType ? 1 : 0
            }
        }
        if let failure = refusal?.failure {
            // No message has been sent, so none is at fault.
            throw ConnectorFailure(
                failure.kind == .message ? .configuration : failure.kind, failure.reason)
        }
        guard formats.count == destination.statement.parameterCount else {
            throw ConnectorFailure(
                .configuration, "postgres.statement has a placeholder in quotes, or a $1 of its own"
            )
        }
        return (formats, stored)
    }

    private func rollBack(_ connection: PostgresConnection) throws(ConnectorFailure) {
        connection.queue("ROLLBACK")
        if let refusal = try connection.finish() {
            throw ConnectorFailure(.temporary, refusal.failure.reason)
        }
    }

    /// libpq would cut a text parameter at its first zero byte.
    private func rows(for message: SinkMessage, formats: [Int32]) throws(TemplateError)
        -> [[[UInt8]?]]
    {
        let rows = try destination.statement.values(for: message)
        for row in rows {
            for index in row.indices
            where formats[index] == 0 && row[index]?.withUnsafeBytes(\.isText) == false {
                throw TemplateError(
                    "parameter $\(index + 1) is not text; binary data needs a bytea column")
            }
        }
        return rows
    }
}
