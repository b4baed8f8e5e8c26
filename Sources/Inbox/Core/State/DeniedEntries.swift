/// The messages of one queue that the rules denied when they were queued. They do not count towards
/// the queue's limits; see `InboxMachine.screen`. The `SetAsideEntries` are counted here too.
///
/// Equal on all replicas, and derived from the flags of the entries when a queue is loaded.
struct DeniedEntries {
    /// Those with QoS 1 or 2.
    private(set) var reliableMessages: UInt32 = 0
    private(set) var qos0Messages: UInt32 = 0
    private(set) var bytes: UInt64 = 0

    var isEmpty: Bool { reliableMessages == 0 && qos0Messages == 0 }

    /// A queue takes no denied message beyond 4 GiB of these.
    func canCount(_ size: UInt32) -> Bool { bytes + UInt64(size) <= UInt32.max }

    mutating func count(_ entry: SessionQueue.Entry, _ sign: Int) {
        if entry.qos == 0 {
            qos0Messages = UInt32(Int(qos0Messages) + sign)
        } else {
            reliableMessages = UInt32(Int(reliableMessages) + sign)
        }
        bytes = UInt64(Int(bytes) + sign * Int(entry.byteCount))
    }
}
