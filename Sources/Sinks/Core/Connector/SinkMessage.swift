import Base
import MQTT
import Policy

/// A message on its way to a destination, or from a source. It owns its bytes.
package struct SinkMessage: Sendable {
    /// Identifies a message of a sink. Every copy of the message has the same ID.
    package struct ID: Hashable, Sendable, CustomStringConvertible {
        /// When the message was published. It keeps IDs unique when sequence numbers repeat, as
        /// they do after a forced recovery has lost the end of a queue.
        package var time = WallTime.zero
        /// Distinguishes the queue from earlier ones of the same name.
        package var incarnation: UInt64 = 0
        package var partition = 0
        package var sequence: UInt64 = 0
        /// Set only in a sink for all tenants, where two queues can share the other parts.
        package var tenant: TenantName?

        package var description: String { String(lossy: ByteWriter.collect(write)) }

        /// Appends `description`.
        package func write(to writer: inout ByteWriter) {
            writer.append(decimal: time.milliseconds)
            writer.append(ascii: "-")
            writer.append(decimal: incarnation)
            writer.append(ascii: "-")
            writer.append(decimal: UInt64(clamping: partition))
            writer.append(ascii: "-")
            writer.append(decimal: sequence)
            guard let tenant else { return }
            writer.append(ascii: "-")
            writer.append(tenant.bytes)
        }
    }

    package var id = ID()
    /// What templates and conditions read as `tenant`, in any sink or source.
    package var tenant: TenantName?
    package var topic: [UInt8]
    package var payload: [UInt8]
    /// The publisher.
    package var clientID: [UInt8] = []
    /// The properties that are forwarded to subscribers, in their MQTT 5 encoding.
    package var properties: [UInt8] = []
    /// The key of a record from Kafka.
    package var key: [UInt8]?
    package var qos = QoS.atLeastOnce
    package var retain = false
    /// 0 if it follows the sink's definition. Otherwise it was queued under an entry of
    /// `EarlierSelections`, and this is the position of that entry, counted from 1.
    package var selection: UInt8 = 0
    /// The seconds until the message expires.
    package var expiry: UInt32?

    package init(topic: [UInt8], payload: [UInt8]) {
        self.topic = topic
        self.payload = payload
    }

    private var positionAmongTenants: UInt64?

    /// Identifies and orders the messages that one connector gets. It is the sequence number,
    /// unless the partition reads the queues of several tenants.
    package var position: UInt64 {
        get { positionAmongTenants ?? id.sequence }
        set { positionAmongTenants = newValue }
    }

    /// The milliseconds from `id.time` to `time`: see `MessageRecordFields.wallOffset`.
    package var wallOffset: Int64 = 0

    /// The wall time at which the message was published.
    package var time: WallTime {
        get { id.time.shifted(byMilliseconds: wallOffset) }
        set {
            id.time = newValue
            wallOffset = 0
        }
    }

    package func forEachUserProperty(
        _ body: (_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Void
    ) {
        properties.withUnsafeBytes { bytes in
            forEachProperty { id, name, value in
                guard id == PropertyID.userProperty.rawValue else { return }
                body(.init(rebasing: bytes[name]), .init(rebasing: bytes[value]))
            }
        }
    }

    /// Name and value must be valid MQTT strings.
    package mutating func appendUserProperty(name: [UInt8], value: [UInt8]) {
        properties.reserveCapacity(properties.count + 5 + name.count + value.count)
        properties.append(PropertyID.userProperty.rawValue)
        appendPrefixed(name)
        appendPrefixed(value)
    }

    /// The value of the first such property. Only user properties have a name.
    func property(_ wanted: PropertyID, named wantedName: [UInt8] = []) -> ArraySlice<UInt8>? {
        var found: ArraySlice<UInt8>?
        forEachProperty { id, name, value in
            guard found == nil, id == wanted.rawValue else { return }
            if properties[name].elementsEqual(wantedName) { found = properties[value] }
        }
        return found
    }

    /// Replaces the payload, and removes the properties that described the old one.
    mutating func replacePayload(with new: [UInt8]) {
        payload = new
        var kept: [UInt8] = []
        var start = 0
        forEachProperty { id, _, value in
            let describesPayload =
                id == PropertyID.payloadFormatIndicator.rawValue
                || id == PropertyID.contentType.rawValue
            if !describesPayload { kept += properties[start..<value.upperBound] }
            start = value.upperBound
        }
        properties = kept
    }

    private mutating func appendPrefixed(_ text: [UInt8]) {
        properties.append(UInt8(truncatingIfNeeded: text.count >> 8))
        properties.append(UInt8(truncatingIfNeeded: text.count))
        properties += text
    }

    private func forEachProperty(_ body: (UInt8, _ name: Range<Int>, _ value: Range<Int>) -> Void) {
        var at = 0
        while at + 1 < properties.count {
            let id = properties[at]
            let isByte = id == PropertyID.payloadFormatIndicator.rawValue
            let isPair = id == PropertyID.userProperty.rawValue
            guard let first = isByte ? (at + 1)..<(at + 2) : prefixed(at: at + 1),
                let value = isPair ? prefixed(at: first.upperBound) : first
            else { return }
            body(id, isPair ? first : at..<at, value)
            at = value.upperBound
        }
    }

    private func prefixed(at offset: Int) -> Range<Int>? {
        let start = offset + 2
        guard start <= properties.count else { return nil }
        let end = start + (Int(properties[offset]) << 8 | Int(properties[offset + 1]))
        return end <= properties.count ? start..<end : nil
    }
}
