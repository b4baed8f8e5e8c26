import Base
import MQTT
import NodeAPI
import Policy

/// Passes messages to the `TopicLoad`. Callers check `tenants.topics.isActive` first. Bytes are
/// those of payloads.
extension WorkerServices {
    @inline(never)
    func countTopic(
        _ topic: UnsafeRawBufferPointer, bytes: Int, _ tenant: TenantSlot, received: Int = 0,
        sent: Int = 0
    ) {
        var traffic = Traffic()
        (traffic.messagesIn, traffic.bytesIn) = (UInt64(received), UInt64(received * bytes))
        (traffic.messagesOut, traffic.bytesOut) = (UInt64(sent), UInt64(sent * bytes))
        tenants.topics.count(traffic, on: topic, of: tenant, tenants[tenant], now: now)
    }

    /// Counts a batch of valid PUBLISH packets, which have no properties.
    @inline(never)
    func countTopics(
        of packets: UnsafeRawBufferPointer, _ version: ProtocolVersion, _ tenant: TenantSlot,
        received: Int = 0, sent: Int = 0
    ) {
        let bytes = RawSpan(_unsafeBytes: packets)
        let options = DecodeOptions(
            version: version, receiver: .server, userPropertiesMax: 0,
            rejectsControlCharacters: false)
        var offset = 0
        while case .frame(let header) = FixedHeader.decode(
            bytes, offset: offset, maximumPacketSize: .max),
            let packet = try? PublishPacket.decode(header, bytes, options)
        {
            countTopic(
                .init(rebasing: packets[packet.topic.range]), bytes: Int(packet.payload.count),
                tenant, received: received, sent: sent)
            offset += header.totalSize
        }
    }
}
