import Base
import NodeAPI
import Policy
import Sinks

/// Recognizes a message that has passed a sink or source before, by an entry in the user property
/// `apus-via`. The entry includes the sink's random number, so it differs between clusters.
///
/// ```
///   NAME@NUMBER        any message with this entry is in a loop
///   NAME@NUMBER/HASH   only one with the same payload and last topic level is
/// ```
/// The second form lets a reply through that has kept the user properties of its request.
package struct LoopGuard: Equatable, Sendable {
    private static let name = Array("apus-via".utf8)
    private static let slash = UInt8(ascii: "/")
    private let entry: [UInt8]
    private let allowsReplies: Bool

    package init(_ record: StoredConnector, allowsReplies: Bool = false) {
        entry = Array("\(record.name)@\(String(record.number, radix: 36))".utf8)
        self.allowsReplies = allowsReplies
    }

    /// A slash and 32 bits of the hash, so that a reply is rarely taken for its request.
    private static let suffixBytes = 9

    private static func suffix(_ message: SinkMessage) -> [UInt8] {
        let start = message.topic.lastIndex(of: slash).map { $0 + 1 } ?? 0
        let level = message.topic[start...].withUnsafeBytes { BucketHash.hash($0) }
        let hash = BucketHash.hash(message.payload) &* 31 &+ level
        return [UInt8](unsafeUninitializedCapacity: suffixBytes) { text, count in
            text[0] = slash
            count = suffixBytes
            for digit in 1..<suffixBytes {
                text[digit] = UInt8(ascii: "a") + UInt8(hash >> (4 * digit) & 15)
            }
        }
    }

    package func isLooping(_ message: SinkMessage) -> Bool {
        var entries = 0
        var hops = 0
        var hasPassed = false
        var suffix: [UInt8] = []
        message.forEachUserProperty { name, value in
            guard name.elementsEqual(Self.name) else { return }
            entries += 1
            if suffix.isEmpty { suffix = Self.suffix(message) }
            let end = value.firstIndex(of: Self.slash) ?? value.count
            let isSame = end == value.count || value[end...].elementsEqual(suffix)
            if isSame { hops += 1 }
            if isSame || !allowsReplies, value[..<end].elementsEqual(entry) { hasPassed = true }
        }
        return hasPassed || hops >= SinkLimits.hopsMax || entries >= SinkLimits.viaEntriesMax
    }

    package func mark(_ message: inout SinkMessage) {
        message.appendUserProperty(
            name: Self.name, value: allowsReplies ? entry + Self.suffix(message) : entry)
    }

    /// Removes all entries.
    static func clear(_ properties: inout AdminProperties) {
        properties.userProperties.removeAll { $0.name == name }
    }
}
