/// Notices a worker loop that completes no turn, although it is woken.
///
/// Owned by a `ConsensusMachine`. It counts reviews instead of time, so a pause of the whole
/// process does not make a worker look stuck.
package struct LoopWatch {
    /// The node is unfit from this many reviews on, so that its peers know before it gives up.
    private static let stuckReviews = 5
    private static let hopelessReviews = 10

    private var turns: [UInt64] = []
    /// For each worker, the consecutive reviews that have found no new turn.
    private var idleReviews: [Int] = []

    package init() {}

    /// Call it once a second with the turns of each worker, and then wake the workers.
    package mutating func review(turns current: [UInt64]) {
        idleReviews = current.indices.map {
            $0 < turns.count && turns[$0] == current[$0] ? idleReviews[$0] + 1 : 0
        }
        turns = current
    }

    package var hasStuckWorker: Bool { idleReviews.contains { $0 >= Self.stuckReviews } }

    /// The worker that has been stuck for so long that the node should restart.
    package var hopelessWorker: Int? { idleReviews.firstIndex { $0 >= Self.hopelessReviews } }
}
