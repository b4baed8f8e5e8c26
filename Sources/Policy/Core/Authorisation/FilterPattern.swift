import Base
import MQTT

/// The topic filter of a rule. It may contain placeholders for the client's identity, as in
/// `devices/%c/#`.
///
/// ```
///   devices/%c/+/#      bytes:  d e v i c e s / <1> / + / #
///   <1> client ID    <2> user    <3> tenant
/// ```
/// Placeholders are stored as marks: control characters, which filters cannot contain. The identity
/// is substituted during matching, so clients with the same rules share the pattern. A name that
/// contains `+`, `#` or `/`, begins with `$`, or is empty is never substituted; see `Gap`.
package struct FilterPattern: Equatable, Sendable {
    /// The filter's bytes, with a mark for each placeholder.
    let bytes: [UInt8]
    /// Whether the filter contains a placeholder.
    let hasMark: Bool

    static let clientMark: UInt8 = 1
    static let userMark: UInt8 = 2
    static let tenantMark: UInt8 = 3

    /// How a pattern matches when a name cannot be substituted safely. An allow rule matches
    /// nothing. A deny rule fails closed: it matches everything from the placeholder's level down.
    package enum Gap: Sendable {
        case nothing
        case everythingBelow
    }

    /// Returns nil unless `text` is a valid topic filter after placeholder substitution. `%%` is a
    /// literal percent sign. With `mayNameGroup`, `$share/` and `$oshare/` are ordinary levels.
    package init?(_ text: String, mayNameGroup: Bool = false) {
        var bytes: [UInt8] = []
        var sample: [UInt8] = []
        var hasMark = false
        var rest = text.utf8[...]
        while let byte = rest.popFirst() {
            guard byte >= 0x20, byte != 0x7F else { return nil }
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                sample.append(byte)
                continue
            }
            switch rest.popFirst() {
            case UInt8(ascii: "%"):
                bytes.append(byte)
                sample.append(byte)
                continue
            case UInt8(ascii: "c"): bytes.append(Self.clientMark)
            case UInt8(ascii: "u"): bytes.append(Self.userMark)
            case UInt8(ascii: "t"): bytes.append(Self.tenantMark)
            default: return nil
            }
            hasMark = true
            sample.append(UInt8(ascii: "x"))
        }
        if mayNameGroup, TopicPrefix(of: sample)?.isShared == true { sample.removeFirst() }
        guard Self.isFilter(sample) else { return nil }
        self.bytes = bytes
        self.hasMark = hasMark
    }

    /// `filter` is valid, and has no marks.
    init(filter: [UInt8]) {
        bytes = filter
        hasMark = false
    }

    var namesPrefix: Bool { TopicPrefix(of: bytes) != nil }
    var namesGroup: Bool { TopicPrefix(of: bytes)?.isShared == true }

    /// Whether a client has written exactly this filter. Only for a pattern without placeholders.
    func isSpelled(as filter: RawSpan) -> Bool {
        filter.withUnsafeBytes { $0.elementsEqual(bytes) }
    }

    /// Whether the text begins like a shared subscription.
    static func isShared(_ text: String) -> Bool {
        ["$share", "$oshare"].contains { text == $0 || text.utf8.starts(with: ($0 + "/").utf8) }
    }

    private static func isFilter(_ bytes: [UInt8]) -> Bool {
        bytes.withRawSpan { span in
            let filter = try? TopicFilter.parse(
                span, ByteRange(offset: 0, count: span.byteCount), .protocolLimits)
            return filter.map { $0.share == .none } ?? false
        }
    }

    /// Returns whether `topic` matches the pattern bytes after substituting this client's names.
    @inline(__always)
    static func matches(
        _ pattern: RawSpan, _ topic: RawSpan, _ client: borrowing AccessIdentity, gap: Gap,
        coversDollarTopics: Bool
    ) -> Bool {
        if topic.byteCount > 0, byte(topic, 0) == UInt8(ascii: "$"), !coversDollarTopics {
            let first = byte(pattern, 0)
            if first == UInt8(ascii: "+") || first == UInt8(ascii: "#") { return false }
        }
        return walk(pattern, topic, client, gap)
    }

    @inline(__always)
    private static func walk(
        _ pattern: RawSpan, _ topic: RawSpan, _ client: borrowing AccessIdentity, _ gap: Gap
    ) -> Bool {
        var at = 0
        var position = 0
        while position < pattern.byteCount {
            let wanted = byte(pattern, position)
            // Most bytes are equal, and come after the marks and the wildcards.
            if wanted > UInt8(ascii: "+"), at < topic.byteCount {
                guard byte(topic, at) == wanted else { return false }
                at &+= 1
                position &+= 1
                continue
            }
            switch wanted {
            case UInt8(ascii: "#"): return true
            case UInt8(ascii: "+"):
                while at < topic.byteCount, byte(topic, at) != UInt8(ascii: "/") { at &+= 1 }
            case clientMark, userMark, tenantMark:
                guard client.isSafe(wanted) else {
                    return gap == .everythingBelow
                }
                guard client.isPrefix(wanted, of: topic, at: &at) else { return false }
            default:
                guard at < topic.byteCount else {
                    // `a/#` also matches `a`.
                    return wanted == UInt8(ascii: "/") && position &+ 2 == pattern.byteCount
                        && byte(pattern, position &+ 1) == UInt8(ascii: "#")
                }
                guard byte(topic, at) == wanted else { return false }
                at &+= 1
            }
            position &+= 1
        }
        return at == topic.byteCount
    }

    private static func byte(_ bytes: RawSpan, _ offset: Int) -> UInt8 {
        bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
    }

    /// Returns the filter with this client's names substituted, or nil if the pattern matches
    /// nothing for this client.
    package func filter(_ client: borrowing AccessIdentity, gap: Gap) -> [UInt8]? {
        if !hasMark { return bytes }
        var filter: [UInt8] = []
        filter.reserveCapacity(bytes.count + 64)
        for byte in bytes {
            guard (Self.clientMark...Self.tenantMark).contains(byte) else {
                filter.append(byte)
                continue
            }
            if client.isSafe(byte) {
                filter += client.bytes(byte)
                continue
            }
            if gap == .nothing { return nil }
            while let last = filter.last, last != UInt8(ascii: "/") { filter.removeLast() }
            return filter + [UInt8(ascii: "#")]
        }
        return filter
    }
}

/// A client's ID, user name and tenant as bytes, for substitution into filter patterns.
///
/// Points into the caller's memory, so it is valid for one call and must never be stored.
package struct AccessIdentity: ~Copyable {
    package let client: UnsafeRawBufferPointer
    package let user: UnsafeRawBufferPointer
    package let tenant: UnsafeRawBufferPointer
    /// Bit n is set if the name for mark n can safely be substituted into a filter.
    let safe: UInt8

    /// `safe` must be the result of `safeMask` for the same names. A connection caches that value.
    package init(
        client: UnsafeRawBufferPointer, user: UnsafeRawBufferPointer,
        tenant: UnsafeRawBufferPointer, safe: UInt8
    ) {
        self.client = client
        self.user = user
        self.tenant = tenant
        self.safe = safe
    }

    /// Returns a mask of the names that can safely be substituted into a filter. In mosquitto's
    /// format all can, because `AccessRule.applies` has already excluded the patterns that are
    /// unsafe for the client.
    package static func safeMask(
        client: UnsafeRawBufferPointer, user: UnsafeRawBufferPointer,
        tenant: UnsafeRawBufferPointer, format: AccessFormat
    ) -> UInt8 {
        if format == .mosquitto { return .max }
        return (isSafe(client) ? 1 << FilterPattern.clientMark : 0)
            | (isSafe(user) ? 1 << FilterPattern.userMark : 0)
            | (isSafe(tenant) ? 1 << FilterPattern.tenantMark : 0)
    }

    private static func isSafe(_ name: UnsafeRawBufferPointer) -> Bool {
        for byte in name {
            switch byte {
            case UInt8(ascii: "+"), UInt8(ascii: "#"), UInt8(ascii: "/"), 0: return false
            default: continue
            }
        }
        // A name that begins with $ could grant access to the server's own topics.
        return !name.isEmpty && name[0] != UInt8(ascii: "$")
    }

    func isSafe(_ mark: UInt8) -> Bool { safe &>> mark & 1 == 1 }

    /// Whether a name that counts as safe can contain `/`, as in mosquitto's format.
    var mayHaveSlashes: Bool { safe == .max }

    func bytes(_ mark: UInt8) -> UnsafeRawBufferPointer {
        mark == FilterPattern.clientMark
            ? client : mark == FilterPattern.userMark ? user : tenant
    }

    /// Returns whether the name for `mark` occurs in `topic` at `offset`. If so, advances `offset`
    /// past the name.
    @inline(__always)
    func isPrefix(_ mark: UInt8, of topic: RawSpan, at offset: inout Int) -> Bool {
        let name = bytes(mark)
        guard topic.byteCount &- offset >= name.count else { return false }
        let isEqual = topic.withUnsafeBytes {
            equalBytes(name, $0.uncheckedPart(at: offset, count: name.count))
        }
        guard isEqual else { return false }
        offset &+= name.count
        return true
    }
}

extension ClientIdentity {
    /// Calls `body` with the client's names as bytes.
    package func withAccessIdentity<R>(
        format: AccessFormat = .apus, _ body: (borrowing AccessIdentity) -> R
    ) -> R {
        Array(clientID.utf8).withUnsafeBytes { client in
            Array(format.userName(of: self).utf8).withUnsafeBytes { user in
                Array(tenant.text.utf8).withUnsafeBytes { tenant in
                    let safe = AccessIdentity.safeMask(
                        client: client, user: user, tenant: tenant, format: format)
                    return body(
                        AccessIdentity(client: client, user: user, tenant: tenant, safe: safe))
                }
            }
        }
    }
}
