import Base
import NodeServices
import Queues

/// Notices changes of the nodes and the leaders, once for all sinks of a node. Confined to the
/// thread of the `SinkService`.
struct ClusterWatch {
    private let gateway: AdminGateway
    private var channel: NodeChannel?
    private var outline: ClusterOutline?
    /// When to call `hasChanged` again.
    private(set) var dueAt = Instant.zero

    init(_ gateway: AdminGateway) { self.gateway = gateway }

    /// Asks a worker of this node, if that is due. No response counts as a change.
    mutating func hasChanged() -> Bool {
        guard gateway.runtime.now >= dueAt else { return false }
        if channel == nil { channel = try? NodeChannel(gateway) }
        let current = (try? channel?.call { $0.status($1) }).map(ClusterOutline.init)
        dueAt = gateway.runtime.now + SinkLimits.silenceTime
        return exchange(&outline, with: current) != current || current == nil
    }
}
