import Base
import Dist
import MQTT
import Policy

/// Lets a batch of publishes continue with another topic that has the same receivers, as when a
/// gateway forwards the messages of many devices to one wildcard subscriber.
extension PublishRouter {
    /// Returns the topic of a PUBLISH if it passes every check of `handlePublish` with the flags of
    /// `run.first`, and its cached plan has the receivers of `run.plan`. Otherwise returns nil
    /// without any effect on the client, and the packet is handled on its own.
    @inline(never)
    func batchTopic(
        of header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) -> ByteRange? {
        guard run.mixesTopics, let plan = run.plan, services.input.reading != nil,
            services.clock.readTime < routeLease.checkAt,
            !(session.pointee.access?.isAsked ?? false),
            let topic = Self.validTopic(of: header, bytes)
        else { return nil }
        let isAccepted = bytes.withUnsafeBytes {
            let prefixed = UnsafeRawBufferPointer(rebasing: $0[Int(topic.offset) &- 2..<topic.end])
            let name = UnsafeRawBufferPointer(rebasing: $0[topic.range])
            return routing.isCached(name, of: session.pointee.tenant, with: plan)
                && refusal(of: run.first, prefixed, bytes, session) == nil
        }
        return isAccepted ? topic : nil
    }

    /// The topic name of a PUBLISH, or nil if it is empty, truncated or not a valid name.
    @inline(__always)
    private static func validTopic(of header: FixedHeader, _ bytes: RawSpan) -> ByteRange? {
        guard header.body.count > 2 else { return nil }
        let start = Int(header.body.offset)
        let size = bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt16.self)
        let topic = ByteRange(offset: start &+ 2, count: Int(UInt16(bigEndian: size)))
        guard !topic.isEmpty, topic.end <= header.body.end,
            TextScan.check(bytes, topic, .topicName) == .valid
        else { return nil }
        return topic
    }
}
