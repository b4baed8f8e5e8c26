import Base

/// An admin request to the first worker of a node. The response holds the node's `RebalanceRun`,
/// or is `done` if it has none. Before cluster version 3 it is refused with `nodeNeeded`.
package enum RebalanceRequest: Equatable, Sendable, WireMessage {
    case show
    /// Refused with `moved` while a run is in progress.
    case start(RebalanceOptions)
    /// Offers a copy from another node, or one that has been stopped.
    case merge(RebalanceRun)

    private enum Kind: UInt8, WireValue { case show = 1, start, merge }

    package func write(to wire: inout Wire) {
        switch self {
        case .show: wire.put(Kind.show)
        case .start(let options): wire.put(Kind.start, options)
        case .merge(let run): wire.put(Kind.merge, run)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .show: .show
        case .start: .start(wire.read())
        case .merge: .merge(wire.read())
        }
    }
}
