import Base
import NodeSetup
import Policy

/// What a node needs from the program that runs it. Any thread may call the closures, so they must
/// not block.
package struct NodeEnvironment: Sendable {
    /// A change after which the node cannot continue as it is. It may be reported more than once.
    package enum MembershipChange: Equatable, Sendable {
        /// The other nodes have declared this node dead. It must start again.
        case fenced
        /// A range recovery has finished. The node must start again.
        case recovered
        /// The node must start again, and will join under a new identity or epoch.
        case rejoining(reason: String)
        /// Other nodes have taken over this node's replicas. It should drain and stop.
        case left
        /// The node is no longer a member. It must stop.
        case removed
    }

    package let wallTime: @Sendable () -> WallTime
    package let log: @Sendable (EventLevel, String) -> Void
    /// Writes the line of an event, from `log.events` up.
    package let logEvent: @Sendable (LogFolder.Line) -> Void
    package let membershipChanged: @Sendable (MembershipChange) -> Void
    /// Loads the JWT and callback methods. If nil, a configuration that uses them is refused.
    package var externalAccess: ExternalAccess.Loader?
    /// See `NodeOptions.restartProcess`.
    package var restartProcess: (@Sendable (_ reason: String) -> Void)?

    package init(
        wallTime: @escaping @Sendable () -> WallTime,
        log: @escaping @Sendable (EventLevel, String) -> Void,
        logEvent: @escaping @Sendable (LogFolder.Line) -> Void,
        membershipChanged: @escaping @Sendable (MembershipChange) -> Void
    ) {
        self.wallTime = wallTime
        self.log = log
        self.logEvent = logEvent
        self.membershipChanged = membershipChanged
    }
}
