import ArgumentParser
import AsyncHTTPClient
import Base
import Foundation
import NIOCore
import NIOSSL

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

    @Option(help: "http[s]://HOST:PORT or unix:PATH. (default: $APUSCTL_URL, or \(standardURL))")
    var url: String?

    @Flag(help: "Check only that the process responds (/healthz instead of /readyz).")
    var live = false

    @Option(help: "Timeout in seconds.")
    var timeout: UInt16 = 3

    func run() throws {
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
        let node = url ?? ProcessInfo.processInfo.environment["APUSCTL_URL"] ?? Self.standardURL
        let request = try request(to: node)
        let response: HTTPClient.Response
        do {
            response = try send(request)
        } catch {
            Terminal.printError("error: no response from \(node): \(error)")
            throw ExitCode.failure
        }
        guard response.status == .ok else {
            let body = response.body?.readableBytesView.prefix(Self.shownBytesMax)
            let text = body.map { String(decoding: $0, as: UTF8.self) } ?? ""
            Terminal.printError(
                "error: \(node) responded with \(response.status.code): \(text.escapedForLog)")
            throw ExitCode.failure
        }
        print(live ? "The node is running." : "The node is ready.")
    }

    private func request(to node: String) throws -> HTTPClient.Request {
        let path = live ? "/healthz" : "/readyz"
        var target: URL?
        if node.hasPrefix("unix:") {
            target = URL(httpURLWithSocketPath: String(node.dropFirst("unix:".count)), uri: path)
        } else if var parts = URLComponents(string: node.contains("://") ? node : "http://" + node),
            ["", "/"].contains(parts.path)
        {
            parts.path = path
            target = parts.url
        }
        guard let target, let request = try? HTTPClient.Request(url: target) else {
            throw ValidationError("'\(node)' is neither http[s]://HOST:PORT nor unix:PATH")
        }
        return request
    }

    private func send(_ request: HTTPClient.Request) throws -> HTTPClient.Response {
        let span = TimeAmount.seconds(Int64(timeout))
        // A probe sends no secret, and uses an address that the certificate rarely names.
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.certificateVerification = .none
        tls.trustRoots = .certificates([])
        var options = HTTPClient.Configuration(
            tlsConfiguration: tls, redirectConfiguration: .disallow, timeout: .init(connect: span))
        options.connectionPool.retryConnectionEstablishment = false
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: options)
        defer { try? client.syncShutdown() }
        let reader = ResponseAccumulator(request: request, maxBodySize: 1 << 20)
        return try client.execute(request: request, delegate: reader, deadline: .now() + span)
            .wait()
    }
}
