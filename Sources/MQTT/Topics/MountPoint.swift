import Base

/// The prefix of all topics of one client, which the client does not see. It ends in a slash.
///
/// This type has the bytes. `TopicSyntax` knows where the prefix goes in a name that has a
/// `TopicPrefix`.
package struct MountPoint: Equatable, Sendable {
    package let prefix: [UInt8]

    package init(_ prefix: [UInt8]) { self.prefix = prefix }

    /// Whether a topic or a filter is below the prefix, so that the client has a name for it.
    package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
        name.count > prefix.count
            && prefix.withUnsafeBytes { equalBytes($0, .init(rebasing: name[..<$0.count])) }
    }

    package func contains(_ name: [UInt8]) -> Bool { name.withUnsafeBytes(contains) }

    /// Adds the prefix to the Response Topic of valid forwarded properties.
    package func mount(properties: UnsafeRawBufferPointer) -> [UInt8]? {
        Self.replacingResponseTopic(in: properties) {
            prefix.count + $0.count <= UInt16.max ? prefix + $0 : nil
        }
    }

    /// Removes the prefix from the Response Topic, and leaves out one that lacks it. A
    /// `GeneratedReplyTopic` stays: the reply gets the prefix, as every publish of the client does.
    package func unmount(properties: UnsafeRawBufferPointer) -> [UInt8]? {
        Self.replacingResponseTopic(in: properties) {
            if contains($0) { return Array($0[prefix.count...]) }
            return GeneratedReplyTopic.matches($0) ? $0 : nil
        }
    }

    /// Returns nil if there is no Response Topic.
    private static func replacingResponseTopic(
        in properties: UnsafeRawBufferPointer, by replacement: ([UInt8]) -> [UInt8]?
    ) -> [UInt8]? {
        guard !properties.isEmpty else { return nil }
        let bytes = RawSpan(_unsafeBytes: properties)
        let options = DecodeOptions(
            version: .v5, receiver: .client, userPropertiesMax: .max,
            rejectsControlCharacters: false)
        var cursor = PropertyCursor(ByteRange(whole: bytes), bytes, .publish, options)
        while let property = try? cursor.next(bytes) {
            guard property.id == .responseTopic else { continue }
            var writer = ByteWriter()
            writer.append(bytes.extracting(..<Int(property.whole.offset)))
            writer.appendProperty(.responseTopic, bytes: replacement(bytes.array(property.value)))
            writer.append(bytes.extracting(property.whole.end...))
            return writer.array
        }
        return nil
    }

    /// Encodes a client's PUBLISH again, with `topic` and a mounted Response Topic, and calls
    /// `body` with the result. Returns false if MQTT cannot encode that.
    package func withMounted(
        _ packet: PublishPacket, _ bytes: RawSpan, topic: [UInt8], _ options: DecodeOptions,
        _ body: (PublishPacket, FixedHeader, RawSpan) -> Void
    ) -> Bool {
        guard topic.count <= UInt16.max else { return false }
        var head = ByteWriter(capacity: 2 + topic.count + Int(packet.forwardedSize))
        head.append(lengthPrefixed16: topic)
        let topicSize = head.count
        packet.writeForwarded(bytes, into: &head)
        if let changed = mount(properties: .init(rebasing: head.bytes[topicSize...])) {
            head.truncate(to: topicSize)
            head.append(changed)
        }
        let fields = PublishFields(
            version: options.version, qos: packet.qos, dup: packet.dup, retain: packet.retain,
            packetID: packet.packetID, topicAlias: packet.topicAlias,
            messageExpiry: packet.messageExpiry)
        let none = UnsafeBufferPointer<UInt32>(start: nil, count: 0)
        let encoding = PublishEncoding(
            fields, topicSize: topicSize, forwardedSize: head.count - topicSize,
            payloadSize: Int(packet.payload.count), subscriptionIDs: none)
        guard encoding.isEncodable else { return false }
        var frame = ByteWriter(capacity: encoding.totalSize)
        frame.append(count: encoding.headerSize) {
            encoding.writeHeader(
                to: $0, topic: .init(rebasing: head.bytes[..<topicSize]),
                forwarded: .init(rebasing: head.bytes[topicSize...]), subscriptionIDs: none)
        }
        frame.append(bytes.extracting(packet.payload.range))
        return frame.withSpan { frame in
            guard
                case .frame(let header) = FixedHeader.decode(
                    frame, offset: 0, maximumPacketSize: .max),
                let mounted = try? PublishPacket.decode(header, frame, options)
            else { return false }
            body(mounted, header, frame)
            return true
        }
    }
}
