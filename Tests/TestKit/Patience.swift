import Glibc

/// The timeout for events that a test expects to happen.
///
/// The timeout is generous because test machines can be slow or stall. It determines only how late
/// a failure is reported, never whether a test passes.
package enum Patience {
    package static let seconds = 120
    package static var span: Duration { .seconds(seconds) }

    /// Polls until `isTrue` returns true. Returns false on timeout.
    package static func waits(until isTrue: () throws -> Bool) rethrows -> Bool {
        let end = ContinuousClock.now + span
        while try !isTrue() {
            guard ContinuousClock.now < end else { return false }
            // Sleep for a millisecond so that other threads can make progress.
            poll(nil, 0, 1)
        }
        return true
    }
}
