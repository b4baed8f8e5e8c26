import Base

/// A ban of a client ID, a user, a network or a certificate. The `system` range deletes it when it
/// has expired.
///
/// ```
///   name:   1 | client ID      2 | user      3 | prefix length u8 (of 128) | address, 16 bytes
///           4 | SHA-256
///   value:  until u64 (milliseconds since 1970) | 1 (only if locked)
///           | 3 (only if it discards wills) | 2 and a BanOrigin (only for flapping) | reason
/// ```
package struct StoredBan: StoredRecord {
    /// What a ban applies to. A single address is a network with the longest prefix.
    package enum Target: Hashable, Sendable {
        case client(String)
        /// Matches like a user in a ban file: by the name within the tenant, or as `tenant/user`.
        case user(String)
        case network(IPNetwork)
        /// Stored from cluster version 9.
        case certificate(CertificateFingerprint)
    }

    package static let kind = StoredKind.ban
    /// Control characters, with which no reason begins.
    private static let lockMark: UInt8 = 1
    private static let originMark: UInt8 = 2
    private static let willsMark: UInt8 = 3

    /// Nil if the ban applies to the clients of every tenant.
    package var tenant: TenantName?
    package var target: Target
    /// `distantFuture` if the ban never expires.
    package var until: WallTime
    package var reason: String
    /// Whether the tenant's own keys cannot change the ban. Needs cluster version 3.
    package var isLocked = false
    /// Set if the broker has made the ban for flapping. Needs cluster version 3.
    package var origin: BanOrigin?
    /// Whether the wills of the banned clients are discarded. Stored from cluster version 9.
    package var discardsWills = false

    package init(
        tenant: TenantName?, target: Target, until: WallTime = .distantFuture, reason: String = ""
    ) {
        self.tenant = tenant
        self.target = target
        self.until = until
        self.reason = reason
    }

    package var key: StoredKey { .ban(target, in: tenant) }

    package var problem: String? {
        switch target {
        case .client(let name), .user(let name):
            guard (1...StoredLimits.nameBytesMax).contains(name.utf8.count) else {
                return "the banned name must have 1 to \(StoredLimits.nameBytesMax) bytes"
            }
            if Self.hasControls(name) { return "the banned name cannot contain control characters" }
        case .network, .certificate: break
        }
        guard reason.utf8.count <= StoredLimits.reasonBytesMax else {
            return "the reason cannot be longer than \(StoredLimits.reasonBytesMax) bytes"
        }
        return Self.hasControls(reason) ? "the reason cannot contain control characters" : nil
    }

    private static func hasControls(_ text: String) -> Bool {
        text.unicodeScalars.contains { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) }
    }

    package var value: [UInt8] {
        var bytes = until.milliseconds.bigEndianBytes
        if isLocked { bytes.append(Self.lockMark) }
        if discardsWills { bytes.append(Self.willsMark) }
        if let origin { bytes += [Self.originMark] + origin.bytes }
        return bytes + reason.utf8
    }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let target = Target(bytes: key.name), value.count >= 8 else { return nil }
        self.init(tenant: key.tenant, target: target, until: Self.until(of: value[...]))
        isLocked = value.dropFirst(8).first == Self.lockMark
        var rest = value.dropFirst(isLocked ? 9 : 8)
        discardsWills = rest.first == Self.willsMark
        if discardsWills { rest.removeFirst() }
        if rest.first == Self.originMark {
            rest.removeFirst()
            guard let origin = BanOrigin.take(from: &rest) else { return nil }
            self.origin = origin
        }
        reason = String(decoding: rest, as: UTF8.self)
    }

    /// Reads the expiry time from an encoded value.
    static func until(of value: ArraySlice<UInt8>) -> WallTime {
        WallTime(milliseconds: UInt64(bigEndianBytes: value))
    }
}

extension StoredBan.Target {
    private static let clientTag: UInt8 = 1
    private static let userTag: UInt8 = 2
    static let networkTag: UInt8 = 3
    private static let certificateTag: UInt8 = 4

    package static func == (left: Self, right: Self) -> Bool { left.bytes == right.bytes }

    package func hash(into hasher: inout Hasher) { hasher.combine(bytes) }

    var bytes: [UInt8] {
        switch self {
        case .client(let name): [Self.clientTag] + Array(name.utf8)
        case .user(let name): [Self.userTag] + Array(name.utf8)
        case .network(let network):
            [Self.networkTag] + Self.bytes(of: network.address, prefixCount: network.prefixCount)
        case .certificate(let fingerprint): [Self.certificateTag] + fingerprint.bytes
        }
    }

    /// The encoding of the network with that prefix length which contains the address.
    static func bytes(of address: IPAddress, prefixCount: Int) -> [UInt8] {
        let first = address.prefix(prefixCount)
        return [UInt8(prefixCount)] + first.high.bigEndianBytes + first.low.bigEndianBytes
    }

    init?(bytes: [UInt8]) {
        let name = String(decoding: bytes.dropFirst(), as: UTF8.self)
        if bytes.first == Self.clientTag {
            self = .client(name)
        } else if bytes.first == Self.userTag {
            self = .user(name)
        } else if bytes.first == Self.networkTag, bytes.count == 18 {
            let address = IPAddress(
                high: UInt64(bigEndianBytes: bytes[2...]), low: UInt64(bigEndianBytes: bytes[10...])
            )
            guard let network = IPNetwork(address: address, prefixCount: Int(bytes[1])) else {
                return nil
            }
            self = .network(network)
        } else if bytes.first == Self.certificateTag,
            let fingerprint = CertificateFingerprint(bytes: Array(bytes.dropFirst()))
        {
            self = .certificate(fingerprint)
        } else {
            return nil
        }
    }
}
