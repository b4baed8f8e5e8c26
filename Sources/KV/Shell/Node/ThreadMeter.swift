import Base
import EventLoops

/// Measures how much of a core one thread uses. It counts CPU time, so a thread that waits for a
/// core does not look busy.
///
/// Only the measured thread calls `update`. Any thread may read `thousandths`.
package final class ThreadMeter: @unchecked Sendable {
    private var meter = UtilizationMeter()
    private let published = AtomicCells(count: 1)

    package init() {}

    /// The share between the last two calls of `update`, from 0 to 1,000.
    package var thousandths: Int { Int(published.load(0)) }

    func update() {
        meter.update(busyNanoseconds: Clocks.threadNanoseconds, at: Clocks.boot)
        published.publish(0, UInt64(meter.thousandths))
    }
}
