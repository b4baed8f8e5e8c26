import Base
import NodeSetup
import Policy

/// Builds the methods `jwt` and `postgres` and the HTTP callbacks from a configuration, at startup
/// and at every reload. Loads must not run concurrently, and never on a loop.
package final class ExternalAccessLoader: Sendable {
    /// What the authenticators need from the process.
    package struct Environment: Sendable {
        package var wallTime: @Sendable () -> WallTime
        package var now: @Sendable () -> Instant
        package var database: LoginDatabase.Factory
        /// Logs a failure or a recovery of a server.
        package var warn: @Sendable (String) -> Void

        package init(
            wallTime: @escaping @Sendable () -> WallTime, now: @escaping @Sendable () -> Instant,
            database: @escaping LoginDatabase.Factory, warn: @escaping @Sendable (String) -> Void
        ) {
            self.wallTime = wallTime
            self.now = now
            self.database = database
            self.warn = warn
        }
    }

    private let environment: Environment
    /// The key set of the last load. Its successor starts with its keys, so that a reload while
    /// the server is down refuses nobody.
    private let lastKeySet = Guarded<RemoteKeySet?>(nil)
    private let lastDatabase = Guarded<DatabaseService?>(nil)
    private let metrics = Guarded<DatabaseMetrics?>(nil)

    package init(_ environment: Environment) { self.environment = environment }

    /// The registry exists only after the first load.
    package func registerMetrics(in registry: ServiceMetricRegistry) throws(ServiceMetricError) {
        let registered = try DatabaseMetrics(in: registry)
        metrics.withLock { $0 = registered }
    }

    /// Reads the files and checks the URLs that `load` would, but sends no request.
    package static func check(
        _ configuration: Configuration, database: @escaping LoginDatabase.Factory
    ) throws(PolicyFileError) {
        let idle = Environment(
            wallTime: { .zero }, now: { Instant(nanoseconds: 0) }, database: database,
            warn: { _ in })
        _ = try ExternalAccessLoader(idle).build(configuration)
        if configuration.loginMethods.contains(.postgres) { _ = try database(configuration, []) }
    }

    /// What `load` would log about the key files. `check` reports their errors.
    package static func warnings(_ configuration: Configuration) -> [String] {
        guard configuration.loginMethods.contains(.jwt) else { return [] }
        var warnings: [String] = []
        _ = try? TokenKeyFiles.read(configuration.authentication.jwt) { warnings.append($0) }
        return warnings
    }

    package func load(_ configuration: Configuration) -> Result<ExternalAccess, PolicyFileError> {
        do {
            var (access, keySet) = try build(configuration)
            try addDatabase(configuration, to: &access)
            lastKeySet.withLock { $0 = keySet }
            keySet?.startRefreshing()
            return .success(access)
        } catch {
            return .failure(error)
        }
    }

    private func build(
        _ configuration: Configuration
    ) throws(PolicyFileError) -> (ExternalAccess, RemoteKeySet?) {
        var access = ExternalAccess()
        var keySet: RemoteKeySet?
        let options = configuration.authentication
        if configuration.loginMethods.contains(.jwt) {
            _ = BackgroundTasks.thread
            let keys = try TokenKeyFiles.read(options.jwt, warn: environment.warn)
            if !options.jwt.jwksURL.isEmpty {
                keySet = try RemoteKeySet(
                    options.jwt, after: lastKeySet.withLock { $0 }, environment)
            }
            access.jwt = TokenAuthenticator(configuration, keys, keySet, environment)
            access.sources.formUnion(keys.map(\.source) + (keySet.map { [$0.source] } ?? []))
        }
        if configuration.loginMethods.contains(.http) {
            access.http = try CallbackAuthenticator(configuration, environment)
            access.sources.insert(CallbackAuthenticator.source)
        }
        if !configuration.authorisation.http.url.isEmpty {
            access.authoriser = try CallbackAuthoriser(
                configuration.authorisation.http, environment)
        }
        return (access, keySet)
    }

    private func addDatabase(_ configuration: Configuration, to access: inout ExternalAccess)
        throws(PolicyFileError)
    {
        guard configuration.loginMethods.contains(.postgres) else {
            return lastDatabase.withLock { $0 = nil }
        }
        let service = try DatabaseService.load(
            configuration, after: lastDatabase.withLock { $0 }, metrics, environment)
        access.postgres = try DatabaseAuthenticator.factory(configuration, service, environment)
        access.sources.insert(PostgresConfiguration.source)
        lastDatabase.withLock { $0 = service }
    }

    /// The errors do not quote the URL, because its query may hold a secret.
    static func check(url: String, _ option: String) throws(PolicyFileError) {
        if let problem = OutboundHTTP.problem(url: url) {
            throw PolicyFileError(path: option, problem: problem, remedy: "correct the URL")
        }
    }
}
