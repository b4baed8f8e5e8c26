import ArgumentParser
import FoundationEssentials
import Integrations
import Policy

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

    @Option(help: "http[s]://HOST:PORT or unix:PATH. (default: $APUSCTL_URL, or \(standardURL))")
    var url: String?

    @Flag(help: "Check only that the process responds (/healthz instead of /readyz).")
    var live = false

    @Option(help: "Timeout in seconds.")
    var timeout: UInt16 = 3

    func run() throws {
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
        let node = url ?? ProcessInfo.processInfo.environment["APUSCTL_URL"] ?? Self.standardURL
        guard let address = APIAddress(node) else {
            throw ValidationError("'\(node)' is neither http[s]://HOST:PORT nor unix:PATH")
        }
        let response: HTTPExchange.Response
        do {
            response = try probe(address).get()
        } catch {
            Terminal.printError("error: no response from \(node): \(error)")
            throw ExitCode.failure
        }
        guard response.status == 200 else {
            let text = String(decoding: response.body.prefix(Self.shownBytesMax), as: UTF8.self)
            Terminal.printError(
                "error: \(node) responded with \(response.status): \(text.escapedForLog)")
            throw ExitCode.failure
        }
        print(live ? "The node is running." : "The node is ready.")
    }

    private func probe(_ address: APIAddress) -> HTTPTransport.Outcome {
        var settings = HTTPTransport.Settings()
        settings.route = address.route
        // A probe sends no secret, and uses an address that the certificate rarely names.
        settings.trust = .anyCertificate
        return HTTPTransport(settings).sendAndWait(
            HTTPExchange(
                .get, url: address.url + (live ? "/healthz" : "/readyz"),
                timeout: .seconds(timeout), responseBytesMax: Self.responseBytesMax))
    }
}
