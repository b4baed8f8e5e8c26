import Base
import CommandLines
import Ctl
import EventLoops
import FoundationEssentials
import Integrations

/// `apus health`: a health check for containers and scripts, which then need no HTTP client.
struct HealthCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health", abstract: "Check whether a running node is ready.",
        discussion: """
            Exits with 0 if the node is ready, and with 1 if it is not ready or does not respond. \
            The request needs no API key, and the certificate of an https URL is not verified.
            """)

    private static let standardURL = "http://127.0.0.1:8091"
    /// How much of an unsuccessful response is printed.
    private static let shownBytesMax = 1_024
    private static let responseBytesMax = 1 << 20
    private static let pause = Duration.milliseconds(100)

    @Option(help: "http[s]://HOST:PORT or unix:PATH. (default: $APUSCTL_URL, or \(standardURL))")
    var url: String?

    @Flag(help: "Check only that the process responds (/healthz instead of /readyz).")
    var live = false

    @Option(help: "Timeout of each request, such as 5s or 500ms.")
    var timeout = Seconds(3)

    @Flag(help: "Keep trying until the check succeeds, also while nothing listens yet.")
    var wait = false

    @Option(help: "The time after which --wait gives up, such as 90s or 10m.")
    var waitTimeout = Seconds(60)

    func run() throws {
        guard timeout.isValidTimeout else { throw ValidationError(Seconds.timeoutProblem) }
        let node = url ?? ProcessInfo.processInfo.environment["APUSCTL_URL"] ?? Self.standardURL
        guard let address = APIAddress(node) else {
            throw ValidationError("'\(node)' is neither http[s]://HOST:PORT nor unix:PATH")
        }
        let end = Clocks.boot + waitTimeout.duration
        while let problem = problem(at: address, named: node) {
            guard wait, Clocks.boot < end else {
                Terminal.printError(
                    "error: " + (wait ? "after \(waitTimeout.text), " : "") + problem)
                if wait { Terminal.printError("If the node did not start, its log says why.") }
                throw ExitCode.failure
            }
            ThreadPause.wait(for: Self.pause)
        }
        print(live ? "The node is running." : "The node is ready.")
    }

    private func problem(at address: APIAddress, named node: String) -> String? {
        switch probe(address) {
        case .failure(let error): return "no response from \(node): \(error.explained)"
        case .success(let response):
            guard response.status != 200 else { return nil }
            let text = String(decoding: response.body.prefix(Self.shownBytesMax), as: UTF8.self)
            return "\(node) responded with \(response.status): \(text.escapedForLog)"
        }
    }

    private func probe(_ address: APIAddress) -> HTTPTransport.Outcome {
        var settings = HTTPTransport.Settings()
        settings.route = address.route
        // A probe sends no secret, and uses an address that the certificate rarely names.
        settings.trust = .anyCertificate
        return HTTPTransport(settings).sendAndWait(
            HTTPExchange(
                .get, url: address.url + (live ? "/healthz" : "/readyz"),
                timeout: timeout.duration, responseBytesMax: Self.responseBytesMax))
    }
}
