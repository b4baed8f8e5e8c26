import Base
import KV
import Policy

/// Prints every stored field of a decoded value, private ones too, and notes the enums in it.
struct FieldPrinter {
    /// An enum without raw bytes, and those of its cases that were printed.
    struct Cases {
        let declaredCount: Int
        var printed: Set<String> = []
    }

    /// Optional fields that are newer than their message's records, with the text of an absent one.
    /// Those are not printed, because a recorded line never changes.
    private static let laterFields = [
        "Item.fingerprint": "0", "AttachResult.fingerprints": "[]",
        "PageInCommand.gaps": "(count=0 sequences=0)", "AttachResult.isLeavingGroups": "false",
        "SessionSummary.handOver": "(messages=0 bytes=0)",
        "SessionSummary.isLeavingGroups": "false", "RetainResult.previousWriter": "0",
        "HandOverCommand.finished": "(messages=0 bytes=0)", "HandOverCommand.groupsToLeave": "[]",
        "HandOverCommand.member": "''", "StoredBan.discardsWills": "false",
        "StoredConnector.isPausedByRestore": "false", "AttachResult.hasCancelledWill": "false",
        "SessionSummary.setAsideMessages": "0", "SessionSummary.setAsideBytes": "0",
        "AdminSession.setAsideMessages": "0", "AdminSession.setAsideBytes": "0",
        "MoveResult.contestedPacketIDs": "[]",
        "ClaimResponse.mountPoint": "nil", "SessionSummary.mountPoint": "''",
        "AdminSearch.certificateEnd": "nil", "AdminSession.mountPoint": "''",
        "AdminSearch.certificate": "''", "StoredConnector.earlier": "[]",
        "AdminConnection.mountPoint": "''", "AdminConnection.certificate": "nil",
        "MetricsSnapshot.topics": "[]", "Tenant.expiringCertificates": "0",
        "GroupLeaveCommand.isConnected": "false", "AttachResult.move": "nil",
        "SessionSummary.isMoving": "false",
        "AttachCommand.sendWindow": "65535", "LimitsCommand.sendWindow": "0",
        "OutboxDoneCommand.outcome": "nil",
        "GroupTakeCommand.isTransfer": "false", "GroupTakeCommand.formerTaker": "''",
        "StoredConnector.allTenants": "nil",
        "SinkCounts.expiredByTenant": "[]", "SinkCounts.loopedByTenant": "[]",
        "GroupPushMessage.formerTaker": "nil",
    ]

    private(set) var cases: [String: Cases] = [:]
    /// For each enum whose raw value is a byte: the number and name of all its cases.
    private(set) var numbers: [String: [String]] = [:]

    mutating func text(_ value: Any) -> String {
        let mirror = Mirror(reflecting: value)
        if mirror.displayStyle == .optional {
            return mirror.children.first.map { text($0.value) } ?? "nil"
        }
        if let text = Self.plainText(value) { return text }
        if mirror.displayStyle == .enum { return caseText(value, mirror) }
        if mirror.displayStyle == nil { return "\(value)" }
        // A grant computes this estimate from its rules, and does not send it.
        let sent = mirror.children.filter {
            !($0.label == "bytesPerConnection" && value is LoginGrant)
        }
        let parts = sent.map { (label: $0.label ?? ".", text: text($0.value)) }
            .filter { Self.laterFields["\(mirror.subjectType).\($0.label)"] != $0.text }
        if mirror.displayStyle == .collection { return Self.list(parts.map(\.text)) }
        if mirror.displayStyle == .set || mirror.displayStyle == .dictionary {
            return Self.list(parts.map(\.text).sorted())
        }
        if parts.count == 1 { return parts[0].text }
        let fields = parts.map { $0.label.hasPrefix(".") ? $0.text : "\($0.label)=\($0.text)" }
        return "(" + fields.joined(separator: " ") + ")"
    }

    private mutating func caseText(_ value: Any, _ mirror: Mirror) -> String {
        // The records name the module in which a type was first released.
        let type = String(reflecting: mirror.subjectType).replacing("RangeAPI.", with: "KV.")
        let name = mirror.children.first?.label ?? "\(value)"
        if let raw = value as? any RawRepresentable<UInt8> {
            if numbers[type] == nil { numbers[type] = Self.numberedCases(like: raw) }
            return name
        }
        let count = Self.caseCount(of: mirror.subjectType)
        cases[type, default: Cases(declaredCount: count)].printed.insert(name)
        guard let payload = mirror.children.first else { return name }
        let fields = text(payload.value)
        return name + (fields.hasPrefix("(") ? fields : "(\(fields))")
    }

    private static func numberedCases<Value: RawRepresentable<UInt8>>(like: Value) -> [String] {
        (0...UInt8.max).compactMap { number in Value(rawValue: number).map { "\(number) \($0)" } }
    }

    /// `Mirror` cannot list cases, so this reads the type descriptor of Swift's ABI. Its sixth word
    /// counts the cases with a payload in 24 bits, and its seventh the others.
    static func caseCount(of type: Any.Type) -> Int {
        let descriptor = unsafeBitCast(type, to: UnsafePointer<UnsafePointer<UInt32>>.self)[1]
        return Int(descriptor[5] & 0xFF_FFFF) + Int(descriptor[6])
    }

    /// The text of values whose stored fields say little about the format.
    private static func plainText(_ value: Any) -> String? {
        if type(of: value) == [UInt8].self, let bytes = value as? [UInt8] {
            let isText = bytes.allSatisfy { (0x20..<0x7F).contains($0) }
            return isText
                ? "'\(String(decoding: bytes, as: UTF8.self))'" : "0x" + String(hexEncoding: bytes)
        }
        // A snapshot has an empty value or histogram for each metric that its sender lacks.
        if let values = value as? [UInt64] {
            return list(values.reversed().drop { $0 == 0 }.reversed().map { "\($0)" })
        }
        if let histograms = value as? [LatencyHistogram] {
            return list(histograms.filter { $0.count > 0 }.map { "\($0.buckets) \($0.seconds)" })
        }
        if let text = value as? String { return "'\(text)'" }
        if let tenant = value as? TenantName { return "'\(tenant.text)'" }
        if let password = value as? PasswordEntry { return password.text }
        let hasOwnText = value is Duration || value is IPNetwork || value is ListenAddress
        return hasOwnText ? "\(value)" : nil
    }

    private static func list(_ items: [String]) -> String {
        "[" + items.joined(separator: " ") + "]"
    }
}
