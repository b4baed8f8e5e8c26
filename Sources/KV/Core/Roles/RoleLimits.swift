/// The limits of front nodes.
package enum RoleLimits {
    /// The most records of front nodes in the registry. The rest is kept for the other nodes.
    package static let frontNodesMax = RangeLimits.replicasMax / 2
    /// The most admissions that one worker has proposed at a time. Further nodes ask again.
    package static let openAdmissionsMax = 64
    /// An admitted node whose epoch has not begun is forgotten after this long out of reach.
    package static let joinSilenceMax = Duration.seconds(10)
    /// A front node that has been unable to serve for this long joins again, if it reaches the
    /// nodes that store data.
    package static let rejoinAfter = Duration.seconds(30)
    /// A recovery fences this many further epochs of a front node's ID. They count seconds.
    static let epochLeap: UInt64 = 1 << 32
}
