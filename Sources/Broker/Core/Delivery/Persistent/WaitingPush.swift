import Base
import Inbox

/// A pushed entry that its client cannot take yet.
struct WaitingPush {
    let sequence: UInt64
    let flags: PushFlags
    private let subscriptionIDs: [UInt32]
    let size: Int
    /// Nil if `download` has the message, or the entry has been removed from its list.
    var record: HeldRecord?
    let download: Download?
    let check: RetainedCheck?

    init(
        _ entry: PushedEntry, _ record: HeldRecord?, _ download: Download? = nil,
        check: RetainedCheck? = nil
    ) {
        self.check = check
        size = entry.record.count
        self.download = download
        sequence = entry.sequence
        flags = entry.flags
        subscriptionIDs = Array(entry.subscriptionIDs)
        self.record = record
    }

    /// Calls `body` with a view that is valid during the call.
    func withView(_ body: (PushedEntry, SharedBlock?) -> Void) {
        let (record, borrowed) = (record ?? download?.cachedRecord, download?.borrowed)
        guard let bytes = record?.block.bytes ?? borrowed?.bytes else { return }
        subscriptionIDs.withUnsafeBufferPointer {
            body(
                PushedEntry(
                    sequence: sequence, record: bytes, subscriptionIDs: $0, flags: flags),
                record?.block)
        }
        withExtendedLifetime((record, borrowed)) {}
    }
}
