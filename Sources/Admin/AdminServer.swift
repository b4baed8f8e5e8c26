import Base
import CResources
import EventLoops
import Glibc
import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
import NodeServices

/// The address and options of the HTTP listener.
package struct AdminOptions: Sendable {
    package var address: ListenAddress
    package var requestTime = AdminLimits.requestTime
    package var idleTime = AdminLimits.idleTime
    package var healthTime = AdminLimits.healthTime
    package var connectionsMax = AdminLimits.connectionsMax
    /// Every connection starts with a PROXY header.
    package var proxyProtocol = false
    /// Proxies whose PROXY header or `X-Forwarded-For` names the client.
    package var trustedNetworks: [IPNetwork] = []
    /// The current TLS context, or nil for plain HTTP.
    package var tls: TLSContextStore?
    /// Also serve BifroMQ's API (`admin.bifromqAPI`).
    package var servesBifroMQ = false
    /// Logs a request that has no valid key, or that idle connections are being closed. May be
    /// called on any thread.
    package var logRefusal: @Sendable (String) -> Void = { _ in }

    package init(address: ListenAddress) { self.address = address }

    func trusts(_ peer: IPAddress) -> Bool { trustedNetworks.contains { $0.contains(peer) } }
}

/// The reason why the HTTP listener cannot start.
package enum AdminError: Error, Equatable, CustomStringConvertible {
    /// The address is reachable from other hosts, but no API keys are configured.
    case needsKeys(String)
    case cannotListen(String, String)

    package var description: String {
        switch self {
        case .needsKeys(let address):
            "HTTP listener on \(address): a non-loopback address requires API keys; create one "
                + "with `apus apikey FILE NAME` and set admin.apiKeyFile"
        case .cannotListen(let address, let reason):
            "HTTP listener on \(address): \(reason)"
        }
    }
}

/// A node's HTTP listener, which serves health checks, metrics and the API. Runs on one NIO thread
/// and Swift's concurrency pool.
///
/// Created and stopped by the thread that starts the node. It never accesses a loop directly: all
/// requests go through the node's `AdminGateway`. Bounded by `AdminLimits`.
package final class AdminServer {
    /// Never shut down: requests that outlive `stop` still schedule work on it.
    private static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let connections: OpenConnections
    private let requests: RequestTable
    private let task: Task<Void, Never>
    /// Succeeds when the server has closed its listener and connections.
    private let ended: EventLoopPromise<Void>
    /// The bound address, including the port that the kernel chose.
    package let address: String

    /// The OpenAPI document, which `make docs` generates.
    package static var openAPI: [UInt8] {
        let resource = apus_openapi_document()
        return Array(UnsafeBufferPointer(start: resource.bytes, count: resource.count))
    }

    /// Binds the address and starts serving. Blocks until the port is open.
    package init(
        _ options: AdminOptions, routes: [Route], adminGateway: AdminGateway, state: AdminState
    ) throws(AdminError) {
        if !options.address.isLocal, state.keyTable.isEmpty {
            throw .needsKeys("\(options.address)")
        }
        let connections = OpenConnections(options, state: state)
        let responder = AdminResponder(
            options, routes: routes, adminGateway: adminGateway, state: state,
            connections: connections)
        let started = Self.group.next().makePromise(of: String?.self)
        let ended = Self.group.next().makePromise(of: Void.self)
        self.ended = ended
        self.connections = connections
        requests = state.requests
        let service = Self.service(options, responder, connections, started)
        task = Task {
            do {
                try await service.run()
                started.fail(CancellationError())
            } catch {
                started.fail(error)
            }
            ended.succeed()
        }
        do {
            address = try started.futureResult.wait() ?? "\(options.address)"
        } catch {
            Self.end(task, ended, connections)
            throw .cannotListen("\(options.address)", Self.reason(error))
        }
    }

    private static func reason(_ error: any Error) -> String {
        if error is UnixDomainSocketPathWrongType { return "the path exists and is not a socket" }
        guard let code = (error as? IOError)?.errnoCode else { return "\(error)" }
        return "\(String(cString: strerror(code))) (errno \(code))"
    }

    /// NIO resolves even a literal with AI_ADDRCONFIG, which refuses the IPv6 wildcard on a host
    /// without an IPv6 address, such as a container of Docker.
    private static func host(_ ip: IPAddress) -> String {
        let text = "\(ip)"
        guard text == "::" else { return text }
        let resolved = try? SocketAddress.makeAddressResolvingHost(text, port: 0)
        return resolved == nil ? "0.0.0.0" : text
    }

    private static func service(
        _ options: AdminOptions, _ responder: AdminResponder, _ connections: OpenConnections,
        _ started: EventLoopPromise<String?>
    ) -> Server<ClientChannel> {
        let logger = Logger.silent
        let bind: BindAddress =
            switch options.address {
            case .ip(let ip, let port): .hostname(host(ip), port: Int(port))
            case .unix(let path): .unixDomainSocket(path: path)
            }
        let channel = HTTP1Channel(
            responder: { request, writer, channel in
                try await responder.respond(request, writer, channel)
            },
            configuration: HTTP1Channel.Configuration(
                additionalChannelHandlers: [ConnectionWatch(connections)],
                idleTimeout: .nanoseconds(options.idleTime.nanoseconds)))
        return Server(
            childChannelSetup: ClientChannel(
                http: channel, options: options, connections: connections),
            configuration: ServerConfiguration(address: bind, backlog: AdminLimits.backlog),
            onServerRunning: { channel in
                try? await channel.pipeline.addHandler(AcceptGate(connections), position: .first)
                    .get()
                started.succeed(
                    channel.localAddress.flatMap { address in
                        guard let ip = address.ipAddress, let port = address.port else {
                            return nil
                        }
                        let isIPv6 = ip.utf8.contains(UInt8(ascii: ":"))
                        return isIPv6 ? "[\(ip)]:\(port)" : "\(ip):\(port)"
                    })
            }, eventLoopGroup: group, logger: logger)
    }

    /// Closes the port and every connection to it. The requests that wait for a reply get a
    /// response first, on all listeners of the node.
    package func stop() {
        requests.replies.stop()
        let deadline = NIODeadline.now() + .nanoseconds(AdminLimits.stopTime.nanoseconds)
        while requests.openCount > 0, .now() < deadline {
            ThreadPause.wait(for: AdminLimits.pollInterval)
        }
        Self.end(task, ended, connections)
    }

    private static func end(
        _ task: Task<Void, Never>, _ ended: EventLoopPromise<Void>,
        _ connections: OpenConnections
    ) {
        task.cancel()
        // Time out, so that a client that neither reads nor disconnects cannot delay shutdown.
        group.next().scheduleTask(in: .nanoseconds(AdminLimits.stopTime.nanoseconds)) {
            ended.succeed()
        }
        try? ended.futureResult.wait()
        connections.closeAll()
    }
}
