import Base
import NodeAPI
import Policy

extension Message {
    private static let stampNames = ["apus-user", "apus-client", "apus-time"].map { Array($0.utf8) }

    static func hasStamps(_ properties: AdminProperties) -> Bool {
        properties.userProperties.contains { stampNames.contains($0.name) }
    }

    /// Calls `body` with the tenant's stamps in place of any that the publisher has set. `user` is
    /// nil unless a client has published the message. The message must have no record yet.
    @inline(never)
    mutating func withStamps(
        _ stamps: PropertyStamps, user: [UInt8]?, _ body: (inout Message) -> Void
    ) {
        guard !stamps.isEmpty else { return body(&self) }
        var properties = AdminProperties(encoded: Array(forwarded)) ?? AdminProperties()
        properties.userProperties.removeAll { Self.stampNames.contains($0.name) }
        let time = publishedAt.shifted(byMilliseconds: wallOffset).milliseconds
        let values = [
            stamps.contains(.user) ? user : nil,
            stamps.contains(.clientID) && user != nil ? Array(publisher) : nil,
            stamps.contains(.time) ? Array(String(time).utf8) : nil,
        ]
        // MQTT forbids a zero byte, which the user name of an embedding program could have.
        for case (let name, let value?) in zip(Self.stampNames, values) where !value.contains(0) {
            properties.userProperties.append(.init(name: name, value: value))
        }
        properties.encoded.withUnsafeBytes {
            forwarded = $0
            original = .none
            body(&self)
        }
    }
}
