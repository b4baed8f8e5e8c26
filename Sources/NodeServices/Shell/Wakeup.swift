import Base

/// Lets one thread wait for a signal from other threads, a descriptor or a deadline.
///
/// The waiter reads `count`, looks for work, and passes that count to `wait`. No signal in between
/// is lost.
package protocol Wakeup: AnyObject, Sendable {
    var count: UInt64 { get }
    func signal()
    /// May return early.
    func wait(after seen: UInt64, until deadline: Instant, orInput descriptor: Int32?)
}

extension Wakeup {
    package func wait(after seen: UInt64, until deadline: Instant) {
        wait(after: seen, until: deadline, orInput: nil)
    }
}
