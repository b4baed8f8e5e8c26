import Base
import EventLoops

extension Instant {
    /// The boot clock.
    package static var current: Instant { Clocks.boot }
}
