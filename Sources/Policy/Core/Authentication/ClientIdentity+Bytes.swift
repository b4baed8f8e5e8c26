import Base

/// The stored form of an identity, with which a will is authorized when it is due.
///
/// ```
///   node u64 | user bytes32 | flags u8 (1 superuser, 2 address) | [address 16 bytes]
///   | count u32 | (name bytes32, value bytes32) ... | method u8
///   | [number u64 | login bytes32 | flags u8 (1 prefix, 2 value) | [tenant value bytes32]]
///   | [listener bytes32, from `ClusterVersion.definitions`]
///   | [fingerprints of the certificate, 32 bytes each; see `ClusterVersion.storesWholeIdentity`]
/// ```
/// The rules of a token or callback are left out. They cannot change, and have allowed the will.
extension ClientIdentity {
    private enum StoredMethod: UInt8 {
        case absent, anonymous, certificate, external, password, storedPassword
    }

    /// `node` is the node that has accepted the login. Tenant and client ID are not written.
    package func encode(
        acceptedBy node: NodeID, certificate: [CertificateFingerprint] = [],
        into writer: inout ByteWriter
    ) {
        func append(_ text: String) {
            var text = text
            text.withUTF8 {
                writer.append(lengthPrefixed32: RawSpan(_unsafeBytes: UnsafeRawBufferPointer($0)))
            }
        }
        writer.append(bigEndian: node.rawValue)
        append(user)
        writer.append(UInt8((isSuperuser ? 1 : 0) | (address == nil ? 0 : 2)))
        if let address {
            writer.append(bigEndian: address.high)
            writer.append(bigEndian: address.low)
        }
        writer.append(bigEndian: UInt32(attributes.count))
        for (name, value) in attributes.sorted(by: { $0.key < $1.key }) {
            append(name)
            append(value)
        }
        defer {
            if let listener {
                append(listener)
                for fingerprint in certificate { writer.append(fingerprint.bytes) }
            }
        }
        guard let login else { return writer.append(StoredMethod.absent.rawValue) }
        let (method, number): (StoredMethod, UInt64) =
            switch login.method {
            case .anonymous: (.anonymous, 0)
            case .certificate: (.certificate, 0)
            case .external(let grant): (.external, grant.source)
            case .password(let fingerprint): (.password, fingerprint)
            case .storedPassword(let fingerprint): (.storedPassword, fingerprint)
            }
        writer.append(method.rawValue)
        writer.append(bigEndian: number)
        append(login.name)
        writer.append(UInt8((login.prefixNamesTenant ? 1 : 0) | (login.tenantValue == nil ? 0 : 2)))
        if let value = login.tenantValue { append(value.text) }
    }

    /// `node` is the node that reads the identity.
    package init(
        _ bytes: RawSpan, tenant: TenantName, clientID: String, on node: NodeID
    ) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        try self.init(bytes, &reader, tenant: tenant, clientID: clientID, on: node)
    }

    /// The fingerprints that follow a stored identity. Empty if it has none, or is damaged.
    package static func certificate(in bytes: RawSpan) -> [CertificateFingerprint] {
        var reader = ByteReader(bytes)
        guard (try? Self(bytes, &reader, tenant: .standard, clientID: "", on: NodeID(0))) != nil
        else { return [] }
        var found: [CertificateFingerprint] = []
        while let part = try? reader.take(CertificateFingerprint.byteCount),
            let fingerprint = CertificateFingerprint(bytes: bytes.array(part))
        {
            found.append(fingerprint)
        }
        return found
    }

    private init(
        _ bytes: RawSpan, _ reader: inout ByteReader, tenant: TenantName, clientID: String,
        on node: NodeID
    ) throws(ByteShortage) {
        let acceptedBy = NodeID(try reader.readUInt64(bytes))
        var principal = Principal(tenant: tenant, user: try Self.text(bytes, &reader))
        let flags = try reader.readUInt8(bytes)
        principal.isSuperuser = flags & 1 != 0
        var address: IPAddress?
        if flags & 2 != 0 {
            address = try IPAddress(high: reader.readUInt64(bytes), low: reader.readUInt64(bytes))
        }
        for _ in 0..<(try reader.readUInt32(bytes)) {
            let name = try Self.text(bytes, &reader)
            principal.attributes[name] = try Self.text(bytes, &reader)
        }
        if let method = try Self.method(bytes, &reader) {
            var login = Login(name: try Self.text(bytes, &reader), method: method)
            let flags = try reader.readUInt8(bytes)
            login.prefixNamesTenant = flags & 1 != 0
            if flags & 2 != 0 { login.tenantValue = ExactName(try Self.text(bytes, &reader)) }
            principal.login = login
        }
        self.init(principal, clientID: clientID, address: address)
        if reader.remaining > 0 { listener = try Self.text(bytes, &reader) }
        isFromOtherNode = acceptedBy != node
    }

    private static func method(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> Login.Method? {
        guard let method = StoredMethod(rawValue: try reader.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        let number = method == .absent ? 0 : try reader.readUInt64(bytes)
        switch method {
        case .absent: return nil
        case .anonymous: return .anonymous
        case .certificate: return .certificate
        case .password: return .password(fingerprint: number)
        case .storedPassword: return .storedPassword(fingerprint: number)
        case .external:
            guard let grant = try? LoginGrant(source: number, expiry: nil, rules: nil, origin: "")
            else { throw ByteShortage() }
            return .external(grant)
        }
    }

    private static func text(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> String {
        let range = try reader.takeLengthPrefixed32(bytes).range
        return bytes.withUnsafeBytes { String(decoding: $0[range], as: UTF8.self) }
    }
}
