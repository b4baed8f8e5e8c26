/// What a login adds to the CONNACK of an MQTT 5 client. Immutable.
public final class ConnackAdditions: Sendable {
    /// The most UTF-8 bytes of all texts together.
    public static let bytesMax = 16_384

    /// Replaces the tenant's `ResponseInformation`, for a client that requests it.
    public let responseInformation: String?
    /// The user properties, in order.
    public let userProperties: [(name: String, value: String)]

    /// Returns nil if the texts exceed `bytesMax`, or have a control character.
    public init?(
        responseInformation: String? = nil, userProperties: [(name: String, value: String)] = []
    ) {
        guard
            Self.allows(
                userProperties.flatMap { [$0.name, $0.value] } + [responseInformation ?? ""])
        else { return nil }
        self.responseInformation = responseInformation
        self.userProperties = userProperties
    }

    package static func allows(_ texts: [String]) -> Bool {
        let bytes = texts.joined(separator: " ").utf8
        return bytes.count <= bytesMax && !bytes.contains { $0 < 0x20 || $0 == 0x7F }
    }
}
