import Base
import MQTT
import Policy

/// Identifies a trace, together with what the caller may see of it.
package struct TraceName: Equatable, Sendable {
    package let id: UInt64
    package let tenant: TenantName
    package let mayReadPayloads: Bool
    /// Whether the caller may see connections that ended before their tenant was known.
    package let maySeeAllTenants: Bool

    package init(id: UInt64, tenant: TenantName, mayReadPayloads: Bool, maySeeAllTenants: Bool) {
        self.id = id
        self.tenant = tenant
        self.mayReadPayloads = mayReadPayloads
        self.maySeeAllTenants = maySeeAllTenants
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: id)
        writer.append(text: tenant.text)
        writer.append(flag: mayReadPayloads)
        writer.append(flag: maySeeAllTenants)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        id = try reader.readUInt64(bytes)
        tenant = try reader.tenant(bytes)
        mayReadPayloads = try reader.flag(bytes)
        maySeeAllTenants = try reader.flag(bytes)
    }
}

/// What a trace records. All conditions that are set apply.
package struct TraceOptions: Equatable, Sendable {
    package var clientID: [UInt8]?
    package var network: IPNetwork?
    private(set) var filter: [UInt8]?
    package var seconds: UInt16 = 60
    /// The most records per second on each worker.
    package var rate: UInt16 = 100
    package var hasPayloads = false

    package init() {}

    /// Selects the messages that match a topic filter, which may be that of a shared group.
    /// Returns false if the filter is invalid.
    package mutating func select(filter whole: [UInt8]) -> Bool {
        let parsed = whole.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        guard let parsed else { return false }
        filter = Array(whole[parsed.filter.range])
        return true
    }

    /// `topic` is empty for a record that concerns no message.
    package func selects(topic: UnsafeRawBufferPointer) -> Bool {
        guard let filter else { return true }
        guard !topic.isEmpty else { return false }
        return filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
    }

    package func selects(clientID candidate: some Sequence<UInt8>) -> Bool {
        clientID?.elementsEqual(candidate) ?? true
    }

    package func selects(address: IPAddress?) -> Bool {
        guard let network else { return true }
        return address.map(network.contains) ?? false
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(optional: clientID) { $0.append(lengthPrefixed16: $1) }
        writer.append(optional: network) { $0.append(text: $1.description) }
        writer.append(optional: filter) { $0.append(lengthPrefixed16: $1) }
        writer.append(bigEndian: seconds)
        writer.append(bigEndian: rate)
        writer.append(flag: hasPayloads)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        if try reader.flag(bytes) { clientID = try reader.bytes16(bytes) }
        if try reader.flag(bytes) {
            network = IPNetwork(try reader.text(bytes))
            if network == nil { throw ByteShortage() }
        }
        if try reader.flag(bytes) { filter = try reader.bytes16(bytes) }
        seconds = try reader.readUInt16(bytes)
        rate = try reader.readUInt16(bytes)
        hasPayloads = try reader.flag(bytes)
    }
}
