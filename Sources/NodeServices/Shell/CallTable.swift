import Base
import NodeAPI

/// The calls whose ticket is in a worker's mailbox. A closure cannot travel as mail, so it waits
/// here, and keeps its place among the encoded requests.
///
/// Shared by all threads. The mailboxes bound it.
package final class CallTable: Sendable {
    /// A call together with the closure that receives its result.
    package typealias Work = @Sendable (any NodeControl) -> Void

    private let waiting = Guarded<[UInt64: Work]>([:])

    /// Keeps `work` until it is taken, unless `post` fails to send the mail for it.
    package func add(_ work: @escaping Work, as ticket: UInt64, post: ([UInt8]) -> Bool) {
        waiting.withLock { $0[ticket] = work }
        if !post(NodeRequest.mail(forCall: ticket)) { _ = take(ticket) }
    }

    package func take(_ ticket: UInt64) -> Work? {
        waiting.withLock { $0.removeValue(forKey: ticket) }
    }

    func removeAll() { waiting.withLock { $0 = [:] } }
}
