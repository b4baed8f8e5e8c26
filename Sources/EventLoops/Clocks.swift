import Base

/// The system clocks. Only Shell code may read them.
package enum Clocks {
    package static var boot: Instant { EventLoop.clock }
    package static var wall: WallTime { System.wallTime }
}
