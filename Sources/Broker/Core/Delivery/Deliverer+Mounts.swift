import Base
import MQTT

/// Removes a client's mount point from what it receives. `AccessChecker+Mounts` adds it.
extension Deliverer {
    /// Calls `body` with the topic and the properties as the client sees them. The verdict must
    /// have found the message within the mount point.
    @inline(never)
    func withUnmounted<Result>(
        _ message: inout Message, _ session: SessionHandle,
        _ body: (inout Message, MessageHead) -> Result
    ) -> Result {
        guard let mountPoint = services.sessions.mounts[session] else {
            return body(&message, message.head)
        }
        let name = message.topicName
        let start = ReplayFilter.prefixSize(of: message)
        let count = name.count - mountPoint.prefix.count
        var head = ByteWriter(capacity: 2 + count + message.forwarded.count)
        head.append(bigEndian: UInt16(count))
        head.append(UnsafeRawBufferPointer(rebasing: name[..<start]))
        head.append(UnsafeRawBufferPointer(rebasing: name[(start + mountPoint.prefix.count)...]))
        if let changed = mountPoint.unmount(properties: message.forwarded) {
            head.append(changed)
        } else {
            head.append(message.forwarded)
        }
        return head.withSpan { span in
            let bytes = span.borrowedBytes
            return body(
                &message,
                MessageHead(
                    topic: .init(rebasing: bytes[..<(2 + count)]),
                    forwarded: .init(rebasing: bytes[(2 + count)...])))
        }
    }
}
