import Base
import MQTT
import Policy

/// Removes a client's mount point from what it receives. `AccessChecker+Mounts` adds it.
extension Deliverer {
    /// Returns the result of `write`, or false if the message was dropped because it is outside the
    /// mount point. `PREFIX/#` also matches the parent level, and an imported subscription or that
    /// of another user's session can match anything.
    @inline(never)
    func withUnmounted(
        _ message: inout Message, _ session: SessionHandle,
        _ write: (inout Message, MessageHead) -> Bool
    ) -> Bool {
        let name = message.topicName
        let start = ReplayFilter.prefixSize(of: message)
        guard let mountPoint = services.sessions.mounts[session],
            mountPoint.contains(UnsafeRawBufferPointer(rebasing: name[start...]))
        else {
            let cause = EventCause("the topic is outside the client's mount point", "MountPoints")
            services.drop(.noSubPermission, message, session, because: cause)
            return false
        }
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
            return write(
                &message,
                MessageHead(
                    topic: .init(rebasing: bytes[..<(2 + count)]),
                    forwarded: .init(rebasing: bytes[(2 + count)...])))
        }
    }
}
