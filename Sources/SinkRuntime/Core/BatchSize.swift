import Base
import Sinks

/// The number of messages in a partition's next batch.
///
/// | After | The size is |
/// |---|---|
/// | a timeout | a quarter; it then grows only after a full batch in a third of that time |
/// | a refusal, or a second failure that a message may cause | half, until that one is alone |
/// | any other failure, such as a rate limit | unchanged, except for a `SizeTrial` |
/// | a success | doubled, once all messages of the failed batch are done |
///
/// Owned by a `SinkMachine`. Invariant: `limit` is from 1 to the definition's `batch.messages`.
struct BatchSize {
    /// A doubled batch takes twice as long, and must still end well before the timeout.
    private static let timeoutMargin = 3
    /// Each timeout wastes many seconds, so the size falls faster than after a refusal.
    private static let timeoutDivisor = 4

    private let most: Int
    private var usual: Int
    private var trial = SizeTrial()
    /// One of this many oldest messages has made a batch fail.
    private var suspects = 0
    private(set) var failuresInRow = 0
    private var timeout: Duration?

    init(most: Int) {
        self.most = most
        usual = most
    }

    var limit: Int { min(usual, trial.limit) }

    mutating func recordDone(_ count: Int) {
        suspects = max(suspects - count, 0)
        if count > 0 { failuresInRow = 0 }
    }

    mutating func recordSuccess(of count: Int, after time: Duration) {
        trial.recordSuccess(of: count)
        guard suspects == 0 else { return }
        if let timeout, time * Self.timeoutMargin > timeout || 2 * count < usual { return }
        usual = min(usual * 2, most)
        if usual == most { timeout = nil }
    }

    /// Returns whether the next batch is smaller than the `count` messages that have failed.
    mutating func recordFailure(_ failure: ConnectorFailure, of count: Int, after time: Duration)
        -> Bool
    {
        failuresInRow += 1
        if failure.suspect == .size {
            usual = max(count / Self.timeoutDivisor, 1)
            suspects = 0
            timeout = max(time, timeout ?? .zero)
        } else if failure.kind == .message
            || failure.suspect == .content && failure.retryAfter == nil
                && (failuresInRow > 1 || suspects > 0)
        {
            usual = Blame.half(of: count)
            suspects = count
        } else if failure.suspect == nil, failure.retryAfter == nil {
            trial.recordFailure(of: count, inRow: failuresInRow)
        }
        return usual < count
    }
}
