import Base
import MQTT
import Policy

/// Adds a client's mount point to what it sends, before any other code sees that.
/// `Deliverer+Mounts` removes it from what the client receives.
extension AccessChecker {
    /// Calls `body` with the full form of a mounted client's PUBLISH. Returns false if that would
    /// be too long for MQTT.
    func withMounted(
        _ packet: PublishPacket, _ bytes: RawSpan, _ options: DecodeOptions,
        _ session: SessionHandle, _ body: (PublishPacket, FixedHeader, RawSpan) -> Void
    ) -> Bool {
        guard let mountPoint = services.sessions.mounts[session] else { return false }
        // A packet without a topic has an alias, which stands for a full topic.
        let topic =
            packet.topic.isEmpty ? [] : mount(bytes.array(packet.topic), at: mountPoint, session)
        return mountPoint.withMounted(packet, bytes, topic: topic, options, body)
    }

    /// The full form of the will in the CONNECT that is in progress.
    func requestedWill(_ session: SessionHandle) -> WillMessage? {
        guard var will = session.pointee.cold?.handshake.packet?.will else { return nil }
        guard let mountPoint = services.sessions.mounts[session] else { return will }
        will.topic = mount(will.topic, at: mountPoint, session)
        let properties = will.forwardedProperties.withUnsafeBytes(mountPoint.mount(properties:))
        will.forwardedProperties = properties ?? will.forwardedProperties
        return will
    }

    /// The full form of a filter that the client has written, or that it gets automatically.
    func mounted(filter: [UInt8], _ session: SessionHandle) -> [UInt8] {
        guard let mountPoint = services.sessions.mounts[session] else { return filter }
        return syntax(of: session.pointee.tenant).mount(filter: filter, at: mountPoint)
    }

    /// Whether a full filter stays below the client's mount point, if that has one.
    func isWithinMountPoint(_ filter: ParsedTopic, _ session: SessionHandle) -> Bool {
        services.sessions.mounts[session]?.contains(filter.inner) ?? true
    }

    /// Few topics need the tenant's syntax, which takes a lock to read the configuration.
    private func mount(_ topic: [UInt8], at mountPoint: MountPoint, _ session: SessionHandle)
        -> [UInt8]
    {
        guard topic.first == UInt8(ascii: "$") else { return mountPoint.prefix + topic }
        return syntax(of: session.pointee.tenant).mount(topic: topic, at: mountPoint)
    }
}
