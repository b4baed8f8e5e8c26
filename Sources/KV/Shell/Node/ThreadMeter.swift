import Base
import EventLoops

/// Measures how much of a core one loop uses. On its own thread it counts CPU time, so a loop that
/// waits for a core does not look busy.
///
/// Only the measured loop calls `update`. Any thread may read `thousandths`.
package final class ThreadMeter: @unchecked Sendable {
    private var meter = UtilizationMeter()
    private let published = AtomicCells(count: 1)

    package init() {}

    /// The share between the last two calls of `update`, from 0 to 1,000.
    package var thousandths: Int { Int(published.load(0)) }

    func update(_ loop: EventLoop) {
        meter.update(busyNanoseconds: loop.busyNanoseconds, at: Clocks.boot)
        published.publish(0, UInt64(meter.thousandths))
    }
}
