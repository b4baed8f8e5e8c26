import Base
import Sinks

/// The current failure of a repeated step, and when to try it again. The delay doubles with each
/// failure, and up to a quarter of it is taken off at random.
package struct Backoff {
    package private(set) var failure: ConnectorFailure?
    package private(set) var retryAt = Instant.zero
    private var delay = SinkLimits.retryDelayMin
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    mutating func fail(_ failure: ConnectorFailure, now: Instant) {
        self.failure = failure
        let asked = min(failure.retryAfter ?? .zero, SinkLimits.retryAfterMax)
        retryAt = now + max(delay - delay * random.below(250) / 1_000, asked)
        delay = min(delay * 2, SinkLimits.retryDelayMax)
    }

    /// For a failure whose retry changes something. The next delay stays as it is.
    mutating func failWithoutPause(_ failure: ConnectorFailure) {
        self.failure = failure
        retryAt = .zero
    }

    mutating func succeed() {
        failure = nil
        retryNow()
    }

    mutating func retry(by deadline: Instant) { retryAt = min(retryAt, deadline) }

    mutating func retryNow() { (retryAt, delay) = (.zero, SinkLimits.retryDelayMin) }
}
