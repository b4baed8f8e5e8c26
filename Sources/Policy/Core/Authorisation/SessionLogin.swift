import Base

/// What rules need to know about the last login of a persistent session, besides its names. The
/// inbox stores these bytes without reading them, from `ClusterVersion.definitions`.
///
/// ```
///   flags u8 | rule file u32 | [address: [high u64] low u64] | listener bytes16 | [login name]
/// ```
package struct SessionLogin {
    private struct Flags: OptionSet {
        let rawValue: UInt8
        static let isSuperuser = Flags(rawValue: 1)
        static let hasAddress = Flags(rawValue: 2)
        static let hasHighAddress = Flags(rawValue: 4)
        static let prefixNamesTenant = Flags(rawValue: 8)
        /// The login name differs from the user.
        static let hasName = Flags(rawValue: 16)
    }

    /// Its purpose is `queue`.
    package let client: ClientIdentity
    /// The `AccessTable.fingerprint` of the rule file on the client's node; 0 if that had none.
    package let ruleFile: UInt32

    package static func encode(_ client: ClientIdentity, ruleFile: UInt32) -> [UInt8] {
        var flags: Flags = client.isSuperuser ? .isSuperuser : []
        if client.login?.prefixNamesTenant == true { flags.insert(.prefixNamesTenant) }
        var writer = ByteWriter(capacity: 64)
        writer.append(UInt8(0))
        writer.append(bigEndian: ruleFile)
        if let address = client.address {
            flags.formUnion(address.high == 0 ? .hasAddress : [.hasAddress, .hasHighAddress])
            if address.high != 0 { writer.append(bigEndian: address.high) }
            writer.append(bigEndian: address.low)
        }
        let listener = client.listener ?? ""
        writer.append(bigEndian: UInt16(clamping: listener.utf8.count))
        writer.append(utf8: listener)
        if let name = client.login?.name, ExactName(name) != ExactName(client.user) {
            flags.insert(.hasName)
            writer.append(utf8: name)
        }
        writer.patch(bigEndian: flags.rawValue, at: 0)
        return writer.array
    }

    package init(_ bytes: RawSpan, tenant: TenantName, clientID: String, user: String)
        throws(ByteShortage)
    {
        var reader = ByteReader(bytes)
        let flags = Flags(rawValue: try reader.readUInt8(bytes))
        ruleFile = try reader.readUInt32(bytes)
        var address: IPAddress?
        if flags.contains(.hasAddress) {
            let high = flags.contains(.hasHighAddress) ? try reader.readUInt64(bytes) : 0
            address = IPAddress(high: high, low: try reader.readUInt64(bytes))
        }
        let listener = bytes.array(try reader.takeLengthPrefixed16(bytes))
        let name = bytes.array(try reader.take(reader.remaining))
        var principal = Principal(
            tenant: tenant, user: user, isSuperuser: flags.contains(.isSuperuser))
        principal.login = Login(
            name: flags.contains(.hasName) ? String(decoding: name, as: UTF8.self) : user,
            method: .anonymous, prefixNamesTenant: flags.contains(.prefixNamesTenant))
        var client = ClientIdentity(
            principal, clientID: clientID, address: address,
            listener: String(decoding: listener, as: UTF8.self))
        client.purpose = .queue
        self.client = client
    }
}
