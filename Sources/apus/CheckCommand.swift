import Base
import CommandLines
import Connectors
import Ctl
import EventLoops
import Integrations
import NodeRuntime
import NodeServices
import NodeSetup
import Policy

/// `apus check`: reports every error in a configuration and in the files that it references.
struct CheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Validate the configuration and the files that it references.")

    private static let installedPath = "/etc/apus/apus.yaml"

    @OptionGroup var options: OptionArguments

    func run() throws {
        let outcome = options.load()
        var errors =
            outcome.errors.map(\.description) + Self.fileErrors(outcome.configuration)
        if outcome.errors.isEmpty,
            case .wrong(let reason)? = Self.locationFailure(outcome.configuration)
        {
            errors.append(reason)
        }
        var warnings = outcome.warnings.map(\.description) + Self.warnings(outcome.configuration)
        if errors.isEmpty {
            let database = DatabaseCheck(outcome.configuration, PostgresPool.make)
            errors = database.errors
            warnings += database.warnings
        }
        for warning in warnings { Terminal.printError("warning: \(warning)") }
        for error in errors { Terminal.printError("error: \(error)") }
        if !errors.isEmpty { throw ExitCode.failure }
        print(verdict(hasOverrides: !outcome.origins.isEmpty))
        if outcome.configuration.generatesAPIKey {
            print("Note: \(StartLines.generatedKey(outcome.configuration)).")
        }
        if let notice = StartLines.missingHTTP(outcome.configuration) { print("Note: \(notice).") }
        for note in AccessSummary.notes(outcome.configuration) { print("Note: \(note).") }
    }

    private func verdict(hasOverrides: Bool) -> String {
        if let path = options.path { return "The configuration in \(path) is valid." }
        let subject =
            hasOverrides ? "the configuration from arguments and variables is" : "the defaults are"
        let example = FileBytes.exists(Self.installedPath) ? Self.installedPath : "FILE"
        return "No file was given; \(subject) valid. To check a file, run 'apus check \(example)'."
    }

    /// Returns the problems that `apus serve` tolerates but logs as warnings.
    private static func warnings(_ configuration: Configuration) -> [String] {
        var warnings = PolicyFiles.warnings(configuration) + AccessSummary.warnings(configuration)
        warnings += ExternalAccessLoader.warnings(configuration)
        warnings += Preflight.messageSize(configuration, memory: ProcessMemory.available)
        warnings += ClusterKeyCheck.warnings(configuration.cluster)
        if let certificates = try? CertificateStore(configuration) {
            warnings += certificates.warnings + certificates.expiryNotices(Clocks.wall)
            if let bans = try? PolicyFiles.bans(configuration.authentication.banFile) {
                warnings += certificates.banCheck.warnings(about: bans, configuration)
            }
        }
        if case .pending(let reason)? = locationFailure(configuration) {
            warnings.append("on this host the node would wait at startup: " + reason)
        }
        return warnings
    }

    private static func locationFailure(_ configuration: Configuration) -> NodeLocator.Failure? {
        do {
            _ = try NodeLocator(configuration).locate()
            return nil
        } catch {
            return error
        }
    }

    /// Returns the errors in the files that the configuration references. Covers every file that
    /// `apus serve` reads at startup.
    static func fileErrors(_ configuration: Configuration) -> [String] {
        var errors: [String] = []
        func attempt(_ body: () throws -> Void) {
            do { try body() } catch { errors.append("\(error)") }
        }
        let authentication = configuration.authentication
        if !authentication.passwordFile.isEmpty {
            attempt { _ = try PolicyFiles.passwords(authentication.passwordFile) }
        }
        if !authentication.banFile.isEmpty {
            attempt { _ = try PolicyFiles.bans(authentication.banFile) }
        }
        let authorisation = configuration.authorisation
        if !authorisation.file.isEmpty {
            attempt {
                _ = try PolicyFiles.rules(authorisation.file, format: authorisation.format)
            }
        }
        attempt { try ExternalAccessLoader.check(configuration, database: PostgresPool.make) }
        attempt { _ = try APIKeyTable.read(configuration.admin.apiKeyFile) }
        attempt { _ = try WebhookSettings(configuration.webhooks) }
        let (listeners, count) = (
            configuration.listeners.filter { !$0.certificates.isEmpty }, errors.count
        )
        for listener in listeners { attempt { _ = try CertificateStore([listener]) } }
        if errors.count == count, configuration.tenancy.fromCertificate == .authority {
            let tenants = AuthorityTenants(configuration.tenancy.rule)
            attempt { _ = try CertificateStore(listeners, tenants: tenants) }
        }
        attempt {
            _ = try NodeOptions.gossip(configuration, keyring: ClusterKeyFiles.read(configuration))
        }
        return errors
    }
}
