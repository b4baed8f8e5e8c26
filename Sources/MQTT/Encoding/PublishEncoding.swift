import Base

/// The encoder of one outgoing PUBLISH. It computes the exact sizes first, then writes directly
/// into reserved memory.
///
/// ```
///   fixed header | topic, or 0x0000 | packet ID, if QoS > 0 | MQTT 5: property length | ...
///
///   ... expiry | alias | subscription identifiers | forwarded bytes | payload
/// ```
/// A stack value that holds no bytes. The parts passed to `write` must have the sizes passed to
/// `init`. The header can be written separately from the payload, so that a large payload can be
/// sent by reference.
@usableFromInline
package struct PublishEncoding: Sendable {
    /// The size of the topic including its two length bytes. 2 if only an alias is sent.
    @usableFromInline let topicSize: Int
    @usableFromInline let forwardedSize: Int
    /// Value of the property length field.
    @usableFromInline let propertiesSize: Int
    /// Value of the remaining length field.
    @usableFromInline let remainingLength: Int
    @usableFromInline package let fields: PublishFields

    /// The size of everything before the payload.
    @inlinable
    package var headerSize: Int { totalSize &- payloadSize }
    @usableFromInline
    package let payloadSize: Int
    /// The size of the whole packet, for comparison with the client's maximum packet size.
    @usableFromInline
    package let totalSize: Int
    /// The offset of the packet ID, for patching it into a copy of a shared packet. Meaningless for
    /// QoS 0.
    @inlinable
    package var packetIDOffset: Int {
        1 &+ VariableByteInteger.size(of: remainingLength) &+ topicSize
    }
    /// True if the remaining length fits into its four bytes.
    @inlinable
    package var isEncodable: Bool { remainingLength <= VariableByteInteger.maximum }

    /// `topicSize` includes the two length bytes. `forwardedSize` is ignored for MQTT 3.x.
    @inlinable
    package init(
        _ fields: PublishFields, topicSize: Int, forwardedSize: Int, payloadSize: Int,
        subscriptionIDs: UnsafeBufferPointer<UInt32>
    ) {
        self.fields = fields
        self.topicSize = topicSize
        self.payloadSize = payloadSize
        var remaining = topicSize &+ payloadSize &+ (fields.qos == .atMostOnce ? 0 : 2)
        if fields.version == .v5 {
            var properties = forwardedSize
            if fields.messageExpiry != nil { properties &+= 5 }
            if fields.topicAlias != 0 { properties &+= 3 }
            for id in subscriptionIDs {
                properties &+= 1 &+ VariableByteInteger.size(of: Int(id))
            }
            self.forwardedSize = forwardedSize
            propertiesSize = properties
            remaining &+= VariableByteInteger.size(of: properties) &+ properties
        } else {
            self.forwardedSize = 0
            propertiesSize = 0
        }
        remainingLength = remaining
        totalSize = 1 &+ VariableByteInteger.size(of: remaining) &+ remaining
    }

    /// Writes `headerSize` bytes. `topic` must be `topicSize` bytes long, including its length
    /// prefix. `forwarded` must have at least the size passed to `init`.
    @inlinable
    package func writeHeader(
        to destination: UnsafeMutableRawPointer, topic: UnsafeRawBufferPointer,
        forwarded: UnsafeRawBufferPointer, subscriptionIDs: UnsafeBufferPointer<UInt32>
    ) {
        invariant(
            topic.count == topicSize && (forwarded.count >= forwardedSize),
            "PUBLISH planned topic \(topicSize) and properties \(forwardedSize) bytes, got "
                + "\(topic.count) and \(forwarded.count)")
        destination.storeBytes(of: fields.firstByte, as: UInt8.self)
        var at = 1 &+ VariableByteInteger.write(remainingLength, to: destination + 1)
        if let start = topic.baseAddress {
            (destination + at).copyMemory(from: start, byteCount: topicSize)
        }
        at &+= topicSize
        if fields.qos != .atMostOnce {
            destination.storeBytes(of: fields.packetID.bigEndian, toByteOffset: at, as: UInt16.self)
            at &+= 2
        }
        guard fields.version == .v5 else { return }
        at &+= VariableByteInteger.write(propertiesSize, to: destination + at)
        if let expiry = fields.messageExpiry {
            destination.storeBytes(of: 0x02, toByteOffset: at, as: UInt8.self)
            destination.storeBytes(of: expiry.bigEndian, toByteOffset: at &+ 1, as: UInt32.self)
            at &+= 5
        }
        if fields.topicAlias != 0 {
            destination.storeBytes(of: 0x23, toByteOffset: at, as: UInt8.self)
            destination.storeBytes(
                of: fields.topicAlias.bigEndian, toByteOffset: at &+ 1, as: UInt16.self)
            at &+= 3
        }
        for id in subscriptionIDs {
            destination.storeBytes(of: 0x0B, toByteOffset: at, as: UInt8.self)
            at &+= 1 &+ VariableByteInteger.write(Int(id), to: destination + at + 1)
        }
        if forwardedSize > 0, let start = forwarded.baseAddress {
            (destination + at).copyMemory(from: start, byteCount: forwardedSize)
        }
    }

    /// Writes the whole packet, `totalSize` bytes.
    @inlinable
    package func write(
        to destination: UnsafeMutableRawPointer, topic: UnsafeRawBufferPointer,
        forwarded: UnsafeRawBufferPointer, subscriptionIDs: UnsafeBufferPointer<UInt32>,
        payload: UnsafeRawBufferPointer
    ) {
        invariant(
            payload.count == payloadSize,
            "planned a payload of \(payloadSize) bytes, got \(payload.count)")
        writeHeader(
            to: destination, topic: topic, forwarded: forwarded, subscriptionIDs: subscriptionIDs)
        if payloadSize > 0, let start = payload.baseAddress {
            (destination + headerSize).copyMemory(from: start, byteCount: payloadSize)
        }
    }
}

/// The scalar fields of an outgoing PUBLISH.
@usableFromInline
package struct PublishFields: Sendable {
    @usableFromInline
    package var version: ProtocolVersion
    @usableFromInline
    package var qos: QoS
    @usableFromInline
    package var dup: Bool
    @usableFromInline
    package var retain: Bool
    /// Not written with QoS 0.
    @usableFromInline
    package var packetID: UInt16
    /// The topic alias, or 0 for none. Written only for MQTT 5, as is `messageExpiry`.
    @usableFromInline
    package var topicAlias: UInt16
    /// The remaining message expiry in seconds, or nil for none.
    @usableFromInline
    package var messageExpiry: UInt32?

    @inlinable
    package init(
        version: ProtocolVersion, qos: QoS, dup: Bool, retain: Bool, packetID: UInt16,
        topicAlias: UInt16, messageExpiry: UInt32?
    ) {
        self.version = version
        self.qos = qos
        self.dup = dup
        self.retain = retain
        self.packetID = packetID
        self.topicAlias = topicAlias
        self.messageExpiry = messageExpiry
    }

    @inlinable
    package var firstByte: UInt8 {
        0x30 | (dup ? 8 : 0) | (qos.rawValue &<< 1) | (retain ? 1 : 0)
    }
}

extension PublishEncoding {
    /// Encodes a PUBLISH from arrays, for clients, tests and slow paths. `topic` has no length
    /// prefix, and may be empty if an alias is set. `forwarded` holds encoded properties.
    @usableFromInline
    package static func encode(
        _ fields: PublishFields, topic: [UInt8], forwarded: [UInt8], subscriptionIDs: [UInt32],
        payload: [UInt8], into writer: inout ByteWriter
    ) {
        invariant(topic.count <= 0xFFFF, "topic of \(topic.count) bytes is too long")
        let count = UInt16(truncatingIfNeeded: topic.count)
        let prefixed =
            [UInt8(truncatingIfNeeded: count >> 8), UInt8(truncatingIfNeeded: count)] + topic
        subscriptionIDs.withUnsafeBufferPointer { ids in
            let plan = PublishEncoding(
                fields, topicSize: prefixed.count, forwardedSize: forwarded.count,
                payloadSize: payload.count, subscriptionIDs: ids)
            invariant(plan.isEncodable, "PUBLISH of \(plan.totalSize) bytes is too large")
            writer.append(count: plan.totalSize) { destination in
                prefixed.withUnsafeBytes { topic in
                    forwarded.withUnsafeBytes { forwarded in
                        payload.withUnsafeBytes { payload in
                            plan.write(
                                to: destination, topic: topic, forwarded: forwarded,
                                subscriptionIDs: ids, payload: payload)
                        }
                    }
                }
            }
        }
    }
}
