import Base

/// The record that is attached to a frame. One from another node may still have to be fetched.
final class IncomingRecord {
    /// Nil while it is being fetched, and if that has failed.
    private(set) var record: LargeRecord?
    private(set) var hasEnded = false
    private var continuation: ((LargeRecord?) -> Void)?

    func end(with record: LargeRecord?) {
        self.record = record
        hasEnded = true
        continuation.take()?(record)
    }

    /// Calls `body` once, at once if the record is here.
    func whenEnded(_ body: @escaping (LargeRecord?) -> Void) {
        guard hasEnded else { return continuation = body }
        body(record)
    }
}
