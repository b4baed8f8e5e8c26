/// The unfinished work of an inbox range's last split.
///
/// ```
///   records and owners move in slices -> shared bodies are copied through reads -> complete
/// ```
/// Owned by the machine of the left half. Invariant: no copy is in flight while `move` is set.
struct InboxSplit {
    /// The progress of moving records and owners to the right half.
    final class Move {
        let right: InboxMachine
        /// The first bucket of the right half.
        let cut: UInt16
        /// All earlier buckets, and all earlier cells of the owner table, have been handled.
        var nextBucket: Int
        var nextOwner: Int32 = 0
        /// The index in the right half's body table, by index in the left half's.
        var bodies: [Int32: Int32] = [:]
        /// The bodies to copy once all records have moved.
        var copies: [BodyCopy] = []
        /// The reads that have completed in the meantime. No new read starts, so they are bounded
        /// by `RangeLimits.openReadsMax`.
        var completedReads: [(token: UInt64, values: [[UInt8]?])] = []

        init(to right: InboxMachine, cut: UInt16) {
            self.right = right
            self.cut = cut
            nextBucket = Int(cut)
        }
    }

    var move: Move?
    /// The bodies that are being copied to the right half, by read token.
    var copies: [UInt64: [BodyCopy]] = [:]

    var isComplete: Bool { move == nil && copies.isEmpty }
}
