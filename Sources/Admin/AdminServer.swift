import Base
import CResources
import EventLoops
import NodeServices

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

/// A node's HTTP listener, which serves health checks, metrics and the API. Its sockets are on a
/// loop of its own, and its handlers run on Swift's thread pool.
///
/// Created and stopped by the thread that starts the node. It never accesses the node's loops: all
/// requests go through the node's `AdminGateway`. Bounded by `AdminLimits`.
package final class AdminServer {
    private let group: LoopGroup
    private let requests: RequestTable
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
        _ = TimerThread.handlers
        let admission = Admission(options, routes: routes, adminGateway: adminGateway, state: state)
        do {
            group = try LoopGroup(
                options: options.loopOptions, listeners: [options.listenerOptions]
            ) { HTTPListener($0, admission) }
        } catch {
            throw .cannotListen("\(options.address)", Self.reason(error))
        }
        requests = state.requests
        address = group.addresses[0].text
    }

    private static func reason(_ error: LoopError) -> String {
        if case .cannotListen(_, let reason) = error { reason } else { error.description }
    }

    /// Closes the port and every connection to it. The requests that wait for a reply get a
    /// response first, on all listeners of the node.
    package func stop() {
        requests.replies.stop()
        let deadline = Instant.current + AdminLimits.stopTime
        while requests.openCount > 0, .current < deadline {
            ThreadPause.wait(for: AdminLimits.pollInterval)
        }
        group.drain()
        group.join()
    }
}
