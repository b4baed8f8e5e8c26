import Base
import RangeAPI

/// QoS 0 messages for connected sessions that have not sent credit to this leader yet, because the
/// connection or the leader is new.
///
/// Not replicated. Bounded by `InboxLimits.earlyPushBytesMax`, and for each connection by
/// `earlyPushConnectionBytes`.
struct EarlyPushes {
    /// The connection that a push is for.
    struct Target {
        let address: WorkerAddress
        let token: UInt64
        let ownerEpoch: UInt64
    }

    private struct Waiting {
        let target: Target
        /// Whole frames.
        var bytes: [UInt8] = []
        var count = 0
    }

    /// The last term in which this replica was the leader. It pushes the QoS 0 messages of that
    /// term's entries even if it applies them later, because the next leader does not.
    var ledTerm: UInt64?
    /// By owner epoch.
    private var waiting: [UInt64: Waiting] = [:]
    private var byteCount = 0

    /// Returns false if there is no room.
    mutating func hold(
        _ record: UnsafeRawBufferPointer, _ receiver: InsertReceiver, for target: Target
    ) -> Bool {
        guard byteCount + record.count <= InboxLimits.earlyPushBytesMax,
            (waiting[target.ownerEpoch]?.bytes.count ?? 0) < InboxLimits.earlyPushConnectionBytes
        else { return false }
        var frame = ByteWriter(capacity: 64 + record.count)
        Self.appendFrame(record, receiver, target, to: &frame)
        waiting[target.ownerEpoch, default: Waiting(target: target)].bytes += frame.bytes
        waiting[target.ownerEpoch]?.count += 1
        byteCount += frame.count
        return true
    }

    /// Sends the messages of one connection. They use none of its credit.
    mutating func send(to ownerEpoch: UInt64, _ sendBuffer: SendBuffer) {
        guard let one = remove(ownerEpoch) else { return }
        sendBuffer.block(to: one.target.address).bytes.append(one.bytes)
    }

    /// Called before the credit may go to another leader.
    mutating func sendAll(_ sendBuffer: SendBuffer) {
        for ownerEpoch in waiting.keys.sorted() { send(to: ownerEpoch, sendBuffer) }
    }

    /// Drops the messages of a connection that has ended, and returns their number.
    mutating func drop(_ ownerEpoch: UInt64) -> Int { remove(ownerEpoch)?.count ?? 0 }

    private mutating func remove(_ ownerEpoch: UInt64) -> Waiting? {
        guard byteCount > 0, let one = waiting.removeValue(forKey: ownerEpoch) else { return nil }
        byteCount -= one.bytes.count
        return one
    }

    /// Appends a `PushMessage` with one unstored entry.
    static func appendFrame(
        _ record: UnsafeRawBufferPointer, _ receiver: InsertReceiver, _ target: Target,
        to writer: inout ByteWriter
    ) {
        let start = writer.count
        writer.append(bigEndian: UInt32(0))
        writer.append(MessageKind.inboxPush.rawValue)
        writer.append(InboxLimits.formatVersion)
        writer.append(bigEndian: target.token)
        writer.append(bigEndian: target.ownerEpoch)
        writer.append(bigEndian: UInt16(1))
        writer.append(bigEndian: UInt64(0))
        writer.append(receiver.options.stored)
        writer.append(UInt8(receiver.subscriptionIDs.count / 4))
        writer.append(receiver.subscriptionIDs)
        writer.append(bytes32: record)
        writer.patch(bigEndian: UInt32(writer.count - start - 4), at: start)
    }
}
