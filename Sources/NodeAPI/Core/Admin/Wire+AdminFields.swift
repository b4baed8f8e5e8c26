import Base
import MQTT
import Policy

/// The encodings that admin requests and responses have in common.
extension Wire {
    mutating func bytes16(_ bytes: inout [UInt8]?) {
        optional(&bytes, blank: []) { wire, bytes in wire.bytes16(&bytes) }
    }

    mutating func bytes32(_ bytes: inout [UInt8]?) {
        optional(&bytes, blank: []) { wire, bytes in wire.bytes32(&bytes) }
    }

    /// An optional network, as text.
    mutating func network(_ network: inout IPNetwork?) {
        var text = network?.description
        field(&text)
        guard isReading, let text else { return }
        network = IPNetwork(text)
        require(network != nil)
    }

    /// The size of a page, which the reader limits.
    mutating func pageSize(_ limit: inout Int) {
        field(&limit)
        clamp(&limit, to: 0...NodeRequestLimits.pageMax)
    }
}

extension QoS: WireValue {}
extension ProtocolVersion: WireValue {}
extension PropertyID: WireValue {}
extension ReasonCode: WireValue {}
extension DropReason: WireValue {}
extension JournalEntry.Topic: WireValue {}

extension TenantName: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        let bytes = wire.take(Int(wire.read() as UInt16))
        return wire.require(Self(bytes: RawSpan(_unsafeBytes: bytes)), or: .standard)
    }

    package func write(to wire: inout Wire) { text.write(to: &wire) }
}

/// time u64 | list of text | list of u64
extension JournalEntry: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        Self(time: wire.read(), texts: wire.read(), numbers: wire.read())
    }

    package func write(to wire: inout Wire) { wire.put(time, texts, numbers) }
}
