import Base

/// The time, randomness, threads and waits of the services that run beside the loops. They use no
/// others, so that the simulator can run their blocking code from a seed.
///
/// Any thread may use it. No thread may wait while it holds a lock, because the simulator runs one
/// thread at a time.
package protocol ServiceRuntime: Sendable {
    var now: Instant { get }
    var wallTime: WallTime { get }
    func randomNumber() -> UInt64
    /// Runs `body` on a new thread. Returns false if there is none. `name` has at most 15 bytes.
    func start(name: String, _ body: @escaping @Sendable () -> Void) -> Bool
    func wait(for span: Duration)
    func makeWakeup() -> any Wakeup
    /// Waits until a TCP connection to another system is accepted, and closes it.
    func reaches(_ host: String, port: UInt16, within span: Duration) -> Bool
}
