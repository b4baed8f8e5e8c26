/// Finds out whether a destination that keeps failing for no known reason takes a smaller batch.
///
/// Status 429 can limit the rate of requests, or their size. Smaller batches cure the second, and
/// make the first worse. After several failures, every second attempt is therefore smaller. The
/// turns swap after each smaller batch that passes, so that a mere rate limit soon lets a full one
/// through, which ends the trial.
/// ```
///   limit of size   FULL FULL FULL FULL FULL small! FULL FULL small! FULL small! ...
///   limit of rate   FULL FULL FULL FULL FULL small! FULL FULL small  FULL small  FULL!
/// ```
/// Owned by a `BatchSize`.
package struct SizeTrial {
    /// The failures in a row before the first smaller batch. They take a few seconds.
    private static let patience = 5

    /// The number of failures in a row after which the first smaller batch is sent.
    private var firstTurn = SizeTrial.patience
    private var size = Int.max
    private var isTrying = false

    package init() {}

    /// The most messages of the next batch.
    package var limit: Int { isTrying ? size : .max }

    package mutating func recordFailure(of count: Int, inRow: Int) {
        // The size falls faster until one has passed, because the pauses keep growing until then.
        size = min(size, max(count / (firstTurn == Self.patience ? 4 : 2), 1))
        isTrying = inRow >= firstTurn && (inRow - firstTurn) % 2 == 0
    }

    package mutating func recordSuccess(of count: Int) {
        guard isTrying else { return self = SizeTrial() }
        firstTurn = firstTurn % 2 + 1
        // A size beyond the limit costs two more failures, so it grows slowly.
        size = count + count / 4 + 1
        isTrying = false
    }
}
