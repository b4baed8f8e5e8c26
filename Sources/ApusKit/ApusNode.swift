@_exported import KV
import NodeSetup
@_exported import Policy
// The extension points and their types are declared in these two modules.
@_exported import KV
@_exported import Policy

/// An Apus node that runs inside this process, on threads of its own.
///
/// ```swift
/// let node = try await ApusNode.start(.init(options: ["listeners.tcp": "127.0.0.1:1883"]))
/// try await node.publish(.init(topic: "lamps/hall", text: "on", retain: true))
/// await node.stop()
/// ```
/// Every method may be called from any task. The node runs until `stop` is called or its cluster
/// ends it, even if no reference to it is left.
public final class ApusNode: Sendable {
    /// Why a node has stopped.
    public enum StopReason: Sendable {
        /// `stop` was called.
        case requested
        /// The other nodes declared this node dead, or a range has lost data. Start it again with
        /// the same configuration.
        case restartRequired
        /// The node has left its cluster or was evicted. It can join again only with an empty data
        /// directory.
        case removed
    }

    /// The bound address of each listener by name, such as `["tcp": "127.0.0.1:40123"]`.
    public let addresses: [String: String]
    let lifetime: NodeLifetime

    private init(addresses: [String: String], lifetime: NodeLifetime) {
        self.addresses = addresses
        self.lifetime = lifetime
    }

    /// Starts a node and returns when it serves clients.
    ///
    /// A member of a cluster waits for the other nodes without a time limit. Cancel the task to
    /// give up.
    /// - Throws: `Failure` or `CancellationError`. Nothing of the node is left running.
    public static func start(_ configuration: Configuration = .init()) async throws -> ApusNode {
        let lifetime = NodeLifetime()
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { NodeThread(configuration, lifetime).start($0) }
        } onCancel: {
            lifetime.end(.requested, isGraceful: false)
        }
        if Task.isCancelled {
            _ = await lifetime.waitUntilOver()
            throw CancellationError()
        }
        return ApusNode(addresses: try result.get(), lifetime: lifetime)
    }

    /// Disconnects the clients within `shutdown.drainTimeout`, and returns when the listeners and
    /// the data directory are free again. May be called more than once.
    public func stop() async {
        lifetime.end(.requested, isGraceful: true)
        _ = await lifetime.waitUntilOver()
    }

    /// Returns when the node has stopped. Cancelling the task stops the node.
    public func waitUntilStopped() async -> StopReason {
        await withTaskCancellationHandler {
            await lifetime.waitUntilOver()
        } onCancel: {
            lifetime.end(.requested, isGraceful: true)
        }
    }

    /// Call this after the `epoch` of your `Authoriser` has increased, so that idle clients are
    /// checked at once.
    public func permissionsDidChange() { lifetime.wake() }
}
