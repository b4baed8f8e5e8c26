import Base
import CommandLines
import FoundationEssentials
import Policy

/// `apus ctl`: sends an operator's requests to a running node over its HTTP API.
///
/// Each group of subcommands has its own file. Each subcommand is a `CtlSubcommand`.
package struct CtlCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "ctl", abstract: "Inspect and change a running cluster.",
        discussion: """
            Exit codes: 0 success; 1 request refused; 2 node unreachable or unavailable; 3 timed \
            out, so the request may still take effect; 4 API key missing or wrong; 64 invalid \
            command line.
            """,
        subcommands: [
            ClientsCommand.self, SubscriptionsCommand.self, RetainedCommand.self,
            PublishCommand.self, RequestCommand.self, DelayedCommand.self, GroupsCommand.self,
            ConsumersCommand.self, TopicsCommand.self, WhyCommand.self, TraceCommand.self,
            SinksCommand.self, SourcesCommand.self, StreamsCommand.self,
            TenantsCommand.self, UsersCommand.self, RulesCommand.self,
            BansCommand.self, KeysCommand.self, WhoAmICommand.self, ClusterCommand.self,
            NodeCommand.self, RangeCommand.self, BalancerCommand.self,
            CtlBackupCommand.self, ExportCommand.self, ImportCommand.self,
        ])

    package init() {}
}

/// A subcommand of `apus ctl`. It sends its requests and returns the output to print. It takes the
/// `CtlOptions` after its own parameters, and does not declare them.
protocol CtlSubcommand: ParsableCommand {
    func perform(_ client: APIClient) throws(CtlError) -> CtlReport
    /// Prints the report. Throws a `CtlError` or an `ExitCode` if the subcommand has failed.
    func finish(_ report: CtlReport, asJSON: Bool) throws
}

extension CtlSubcommand {
    static var parsedType: any ParsableCommand.Type { CtlInvocation<Self>.self }

    func finish(_ report: CtlReport, asJSON: Bool) throws {
        try report.write(asJSON: asJSON)
        if let failure = report.failure { throw failure }
    }
}

/// A subcommand together with the common options.
private struct CtlInvocation<Command: CtlSubcommand>: ParsableCommand {
    static var configuration: CommandConfiguration { Command.configuration }

    @OptionGroup var command: Command
    @OptionGroup var options: CtlOptions

    func run() throws {
        do {
            try command.finish(try command.perform(try options.client()), asJSON: options.json)
        } catch let error as CtlError {
            Terminal.printError("error: \(error.text.printable)")
            throw ExitCode(error.kind.rawValue)
        }
    }
}

/// The failure of a subcommand.
package struct CtlError: Error {
    /// The raw value is the exit code.
    enum Kind: Int32 {
        case refused = 1
        case unavailable = 2
        case outcomeUnknown = 3
        case unauthorized = 4
        case usage = 64

        /// The kind of an error response of a node.
        init(status: Int) {
            self = status == 504 ? .outcomeUnknown : status >= 500 ? .unavailable : .refused
        }
    }

    let kind: Kind
    package let text: String
    /// The HTTP status, if the node refused the request.
    let status: Int?

    init(_ kind: Kind, _ text: String, status: Int? = nil) {
        self.status = status
        self.kind = kind
        self.text = text
    }

    /// Reports a failure to read or parse a local file as an invalid command line.
    static func reading<Value>(_ body: () throws -> Value) throws(CtlError) -> Value {
        do { return try body() } catch { throw CtlError(.usage, "\(error)") }
    }
}

/// The options common to all subcommands. Their environment variables do not begin with `APUS_`,
/// because that prefix configures a node.
struct CtlOptions: ParsableArguments {
    private static let standardURL = "http://127.0.0.1:8091"
    private static let keyBytesMax = 4_096

    @Option(help: "http[s]://HOST:PORT or unix:PATH. (default: $APUSCTL_URL, or \(standardURL))")
    var url: String?

    @Option(
        help: "A file that holds the API key. (default: the key is $APUSCTL_API_KEY)",
        completion: .file())
    var keyFile: String?

    @OptionGroup var tls: TLSOptions

    /// The default is longer than `AdminLimits.requestTime`, so that the node's own timeout
    /// response arrives first.
    @Option(help: "Timeout of each request, such as 5s or 2m.")
    var timeout = Seconds(20)

    @Flag(help: "Print JSON.")
    var json = false

    func client() throws(CtlError) -> APIClient {
        let url = url ?? ProcessInfo.processInfo.environment["APUSCTL_URL"] ?? Self.standardURL
        guard let address = APIAddress(url) else {
            // A password or a token would be before an @, or in the query.
            let mayHoldSecret = url.utf8.contains(where: "@?".utf8.contains)
            let shown = mayHoldSecret ? "a URL with a user or a query" : "'\(url)'"
            throw CtlError(.usage, "\(shown) is neither http[s]://HOST:PORT nor unix:PATH")
        }
        guard timeout.isValidTimeout else { throw CtlError(.usage, Seconds.timeoutProblem) }
        let tls = try tls.load(for: address)
        let clients = try keys().map {
            APIClient(address: address, key: $0, options: self, tls: tls)
        }
        // A host may have the keys of several nodes, of which only one is running.
        return clients.dropLast().first { !$0.isKeyRefused() } ?? clients.last
            ?? APIClient(address: address, key: nil, options: self, tls: tls)
    }

    /// Reads the given API key, or else those that are installed. A key is never passed as an
    /// argument, because other users can read a process's arguments.
    private func keys() throws(CtlError) -> [APIClient.Key] {
        let environment = ProcessInfo.processInfo.environment
        // An installed key goes only to the default address, so that it never leaves this host.
        let usesDefaults =
            (url ?? environment["APUSCTL_URL"] ?? environment["APUSCTL_API_KEY"]) == nil
        let paths = keyFile.map { [$0] } ?? (usesDefaults ? InstalledKey.readablePaths : [])
        guard !paths.isEmpty else { return try key(environment["APUSCTL_API_KEY"] ?? "", nil) }
        var keys: [APIClient.Key] = []
        for path in paths {
            let text = try CtlError.reading {
                let bytes = try FileBytes.read(path, limit: Self.keyBytesMax)
                return SecretFile.text(bytes).isEmpty ? "" : try SecretFile.line(bytes, path: path)
            }
            keys += try key(text, path)
        }
        return keys
    }

    /// Empty text means no key.
    private func key(_ text: String, _ path: String?) throws(CtlError) -> [APIClient.Key] {
        let key = text.trimmed
        guard key.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            throw CtlError(
                .usage,
                "the API key contains invalid characters; use the key exactly as 'apus apikey' "
                    + "printed it")
        }
        return key.isEmpty ? [] : [APIClient.Key(secret: key, path: path)]
    }
}
