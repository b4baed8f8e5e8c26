import Base
import NodeSetup
import Policy

/// Runs the queries of logins, on one thread for each allowed connection. Safe to use from any
/// thread. The threads and connections end with the last reference.
///
/// The body of a request has the parameters of both queries. The password is not sent. It only
/// makes a client with another password miss the cache.
/// ```
///   (parameter, 0)... | digest of the password
/// ```
final class DatabaseService: CallbackService {
    /// What the database says about a client.
    struct Response: CacheableResponse {
        /// Nil if there is no such user.
        let hash: DatabaseHash?
        /// Nil if no rules of the database apply.
        var grant: LoginGrant?
        let askedAt: Instant
        var bytes: Int
        /// Set once the password has been verified.
        var isAllowing = false
        var expiry: Double? { nil }
    }

    static let subject = "the database"
    static let requestTooLong = Result<Response, CallbackFailure>.failure(
        .failed("the parameters are longer than \(CallbackLimits.requestBytesMax) bytes"))
    /// The estimated memory of a parsed row, without its text.
    private static let rowBytes = 512
    /// Each device of a fleet may have a mistyped row of its own, which would flood the log.
    private static let skippedTopicsMax = 100

    let options: PostgresConfiguration
    /// `query`, and `rulesQuery` if it is set.
    let queries: [LoginQuery]
    private let database: any LoginDatabase
    private let grants = SharedGrants()
    private let threads: BlockingPool
    private let metrics: Guarded<DatabaseMetrics?>
    private let environment: ExternalAccessLoader.Environment
    /// The beginnings of the topics that `reportSkipped` has logged.
    private let skippedTopics = Guarded<Set<String>>([])

    /// Returns `previous` if the options are the same, so that a reload opens no connections.
    static func load(
        _ configuration: Configuration, after previous: DatabaseService?,
        _ metrics: Guarded<DatabaseMetrics?>, _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) -> DatabaseService {
        let options = configuration.authentication.postgres
        let queries = try ([options.query] + [options.rulesQuery].filter { !$0.isEmpty }).map(parse)
        let statements = zip(queries, [DatabaseUser.rowsMax, DatabaseRules.rowsMax]).map {
            $0.statement(rowsMax: $1)
        }
        // This also checks the files, which may have changed.
        let database = try environment.database(configuration, statements)
        if let previous, previous.options == options { return previous }
        return DatabaseService(options, queries, database, metrics, environment)
    }

    private static func parse(_ text: String) throws(PolicyFileError) -> LoginQuery {
        do {
            return try LoginQuery(text)
        } catch {
            throw PolicyFileError(
                path: PostgresConfiguration.group, problem: "a query is not valid",
                remedy: "it " + error.text)
        }
    }

    private init(
        _ options: PostgresConfiguration, _ queries: [LoginQuery], _ database: any LoginDatabase,
        _ metrics: Guarded<DatabaseMetrics?>, _ environment: ExternalAccessLoader.Environment
    ) {
        self.options = options
        self.queries = queries
        self.database = database
        self.metrics = metrics
        self.environment = environment
        // Requests wait in their `Callback`. Here, only those from before a reload add up.
        threads = BlockingPool(
            threadCount: options.connections, queueLimit: CallbackLimits.waitingMax)
    }

    deinit { threads.abandon() }

    /// Returns nil if a value has a zero byte, at which libpq would cut it.
    func body(password: [UInt8], _ value: (LoginQuery.Placeholder) -> String) -> [UInt8]? {
        var body: [UInt8] = []
        for placeholder in queries.lazy.flatMap(\.parameters) {
            // `Callback` refuses such a request, so the rest need not be copied.
            if body.count > CallbackLimits.requestBytesMax { break }
            let bytes = value(placeholder).utf8
            guard !bytes.contains(0) else { return nil }
            body += bytes
            body.append(0)
        }
        return body + Digest.sha256(password)
    }

    func send(_ body: [UInt8], begin: @escaping @Sendable () -> Completion?) {
        let isQueued = threads.submit { [self] in
            if let completion = begin() { run(body, completion) }
        }
        if !isQueued { BackgroundTasks.start { begin()?(.failure(.busy), nil) } }
    }

    private func run(_ body: [UInt8], _ completion: Completion) {
        let metrics = metrics.withLock { $0 }
        metrics?.started.add(1)
        metrics?.running.add(1)
        let result = Result { () throws(DatabaseFailure) in try response(to: body) }
        metrics?.running.add(-1)
        switch result {
        case .success(let response): completion(.success(response), nil)
        case .failure(let failure):
            metrics?.failed.add(1)
            completion(.failure(.failed(failure.reason)), failure.outage)
        }
    }

    private func response(to body: [UInt8]) throws(DatabaseFailure) -> Response {
        let askedAt = environment.now()
        let results = try database.run(parameters(in: body))
        let user = try DatabaseUser(results[0], options)
        var response = Response(hash: user?.hash, askedAt: askedAt, bytes: results[0].bytes)
        if user?.isSuperuser == false, let rules = results.dropFirst().first {
            response.grant = try grants.grant(rules, options, skip: reportSkipped)
            response.bytes += rules.bytes + (rules.rows.count + 1) * Self.rowBytes
        }
        return response
    }

    private func reportSkipped(_ topic: String) {
        let shown = topic.excerpt
        let isNew = skippedTopics.withLock {
            $0.count < Self.skippedTopicsMax && $0.insert(shown).inserted
        }
        guard isNew else { return }
        environment.warn(
            "\(PostgresConfiguration.group).rulesQuery: a row that allows \(shown.escapedForLog) "
                + "is ignored, because that is not a valid topic filter; a shared subscription "
                + "needs only the filter after the group name")
    }

    /// An empty value is NULL, so that a client without a certificate matches no empty column.
    private func parameters(in body: [UInt8]) -> [[[UInt8]?]] {
        var values = body.split(separator: 0, omittingEmptySubsequences: false)[...]
        return queries.map { query in
            query.parameters.map { _ in values.popFirst().flatMap { $0.isEmpty ? nil : Array($0) } }
        }
    }
}
