import Base
import Cluster

/// One node of the simulated net: its machine while it runs, and what outlives it.
package final class SimulatedMember {
    package let node: NodeID
    /// Rises with every start, as the data directory keeps it.
    package internal(set) var epoch = LivenessEpoch(0)
    package internal(set) var address = MemberAddress.unknown
    package internal(set) var machine: MembershipMachine?
    /// What this node's wall clock is ahead by, in milliseconds.
    package var clockOffset: Int64 = 0
    /// While stopped (and later continued), datagrams wait as in a socket.
    var pausedUntil: Instant?
    var waiting: [(bytes: [UInt8], from: MemberAddress)] = []
    /// A socket holds no more.
    static let waitingMax = 256
    /// Whether an event of an earlier life is meant for this one.
    var life = 0
    /// Members whose names are its seeds: names outlive addresses.
    var seeds: [Int] = []
    var nextLookup = Instant.zero
    /// Facts that the node has said, by name.
    package internal(set) var metadata: [String: [UInt8]] = [:]

    init(node: NodeID) { self.node = node }

    package var isRunning: Bool { machine != nil }
}
