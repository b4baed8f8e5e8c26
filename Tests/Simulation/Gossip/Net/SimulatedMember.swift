import Base
import Cluster

/// One node of the simulated network: its state machine while it runs, and the state that survives
/// a restart.
package final class SimulatedMember {
    package let node: NodeID
    /// Incremented at every start, like the epoch that is stored in the data directory.
    package internal(set) var epoch = LivenessEpoch(0)
    package internal(set) var address = MemberAddress.unknown
    package internal(set) var machine: MembershipMachine?
    /// How far this node's wall clock is ahead, in milliseconds.
    package var clockOffset: Int64 = 0
    /// While the process is paused, datagrams queue in `waiting`, as in a socket buffer.
    var pausedUntil: Instant?
    var waiting: [(bytes: [UInt8], from: MemberAddress)] = []
    /// The capacity of the simulated socket buffer, in datagrams.
    static let waitingMax = 256
    /// Incremented at every start and kill, so that events scheduled for an earlier process are
    /// ignored.
    var generation = 0
    /// The indices of the members that are this node's seeds. An index stands for a host name,
    /// which stays valid when the address changes.
    var seeds: [Int] = []
    var nextLookup = Instant.zero
    /// The metadata that the node has published, by name.
    package internal(set) var metadata: [String: [UInt8]] = [:]

    init(node: NodeID) { self.node = node }

    package var isRunning: Bool { machine != nil }
}
