/// The context that a decoder needs: the protocol version, the receiving side and the limits.
@usableFromInline
package struct DecodeOptions: Sendable {
    /// The version from CONNECT. The CONNECT decoder itself ignores it.
    @usableFromInline
    package var version: ProtocolVersion
    @usableFromInline
    package var receiver: PacketReceiver
    /// The maximum number of user properties in one packet.
    @usableFromInline
    package var userPropertiesMax: Int
    /// If true, control characters and non-characters are rejected. The specification makes this
    /// optional.
    @usableFromInline
    package var rejectsControlCharacters: Bool

    @usableFromInline
    package init(
        version: ProtocolVersion, receiver: PacketReceiver, userPropertiesMax: Int,
        rejectsControlCharacters: Bool
    ) {
        self.version = version
        self.receiver = receiver
        self.userPropertiesMax = userPropertiesMax
        self.rejectsControlCharacters = rejectsControlCharacters
    }

    /// The default limit on user properties in one packet. It is four times what a heavy
    /// application sends, and that many can be parsed in a few microseconds.
    @usableFromInline
    package static var defaultUserPropertiesMax: Int { 256 }

    /// The options of a server with default limits.
    @usableFromInline
    package static func server(_ version: ProtocolVersion) -> DecodeOptions {
        DecodeOptions(
            version: version, receiver: .server, userPropertiesMax: defaultUserPropertiesMax,
            rejectsControlCharacters: false)
    }

    /// The options of a client with default limits.
    @usableFromInline
    package static func client(_ version: ProtocolVersion) -> DecodeOptions {
        DecodeOptions(
            version: version, receiver: .client, userPropertiesMax: defaultUserPropertiesMax,
            rejectsControlCharacters: false)
    }
}
