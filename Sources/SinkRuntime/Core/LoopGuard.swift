import Policy
import Sinks

/// Recognizes a message that has passed a sink before, by the sink's entry in the user property
/// `apus-via`. The entry includes the sink's random number, so it differs between clusters.
package struct LoopGuard: Equatable, Sendable {
    private static let name = Array("apus-via".utf8)
    private let entry: [UInt8]

    package init(_ record: StoredConnector) {
        entry = Array("\(record.name)@\(String(record.number, radix: 36))".utf8)
    }

    func isLooping(_ message: SinkMessage) -> Bool {
        var (hops, hasPassed) = (0, false)
        message.forEachUserProperty { name, value in
            guard name.elementsEqual(Self.name) else { return }
            hops += 1
            if value.elementsEqual(entry) { hasPassed = true }
        }
        return hasPassed || hops >= SinkLimits.hopsMax
    }

    func mark(_ message: inout SinkMessage) {
        message.appendUserProperty(name: Self.name, value: entry)
    }
}
