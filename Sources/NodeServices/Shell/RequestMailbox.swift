import Base
import EventLoops

/// Carries encoded requests from any thread to one worker, in order.
package protocol RequestMailbox: Sendable {
    var worker: WorkerIndex { get }
    /// Returns false if the mailbox is full.
    func post(_ envelope: [UInt8]) -> Bool
}

extension LoopHandle: RequestMailbox {}
