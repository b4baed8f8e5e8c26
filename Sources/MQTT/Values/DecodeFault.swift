/// The error that every decoder throws for an invalid packet.
///
/// It is one byte, so throwing it is cheap. Its reason code, scope and specification statement come
/// from one row of `rows`. Every fault closes the connection; only the response differs.
@usableFromInline
package enum DecodeFault: UInt8, Error, CaseIterable, Sendable {
    // Framing
    case remainingLengthMalformed
    case remainingLengthNotMinimal
    case packetTooLarge
    case packetTypeReserved
    case packetTypeUnexpected
    case flagsReserved
    // Structure
    case truncated
    case trailingBytes
    case variableIntegerMalformed
    case variableIntegerNotMinimal
    case packetIDZero
    // Text
    case textIllFormed
    case textNull
    case textControlCharacter
    // Properties
    case propertyLengthOverrun
    case propertyNotAllowed
    case propertyRepeated
    case propertyFlagNotBoolean
    case receiveMaximumZero
    case maximumPacketSizeZero
    case topicAliasZero
    case subscriptionIDZero
    case subscriptionIDFromClient
    case userPropertiesTooMany
    case responseTopicWildcard
    case responseTopicEmpty
    case authenticationDataWithoutMethod
    case authenticationMethodMissing
    case sessionExpiryFromServer
    // PUBLISH
    case qosReserved
    case dupOnQoS0
    case topicWildcard
    case topicEmpty
    case topicEmptyWithoutAlias
    // CONNECT
    case protocolNameUnknown
    case protocolVersionUnsupported
    case connectFlagReserved
    case willQoSWithoutWill
    case willRetainWithoutWill
    case willQoSReserved
    case willTopicWildcard
    case willTopicEmpty
    case passwordWithoutUsername
    // SUBSCRIBE and UNSUBSCRIBE
    case subscribeListEmpty
    case unsubscribeListEmpty
    case subscriptionOptionsReserved
    case subscriptionQoSReserved
    case retainHandlingReserved
    case noLocalOnShared
    // Responses
    case connackFlagsReserved
    case acknowledgeListEmpty
    case reasonCodeNotAllowed
}

/// The category of a fault.
@usableFromInline
package enum DecodeFaultScope: Sendable {
    /// The bytes are not a well-formed MQTT packet.
    case malformed
    /// The packet can be parsed, but the protocol forbids it.
    case protocolError
    /// The packet is valid, but exceeds a limit of this node.
    case limit
    /// CONNECT requests an unsupported protocol or version.
    case version
}

extension DecodeFault {
    /// The reason code for CONNACK or DISCONNECT.
    @usableFromInline
    package var reasonCode: ReasonCode { row.reasonCode }

    @usableFromInline
    package var scope: DecodeFaultScope { row.scope }

    /// A short description of the fault, for logs and reason strings.
    @usableFromInline
    package var what: StaticString { row.what }

    /// The number of the MQTT 5 normative statement that the packet violates. Empty if the rule has
    /// no number.
    @usableFromInline
    package var statement: StaticString { row.statement }

    /// The statement number in the specification of `version`.
    @usableFromInline
    package func statement(in version: ProtocolVersion) -> StaticString {
        version == .v5 ? row.statement : row.statement3
    }

    struct Row {
        var reasonCode: ReasonCode
        var scope: DecodeFaultScope
        /// The normative statement in MQTT 5.
        var statement: StaticString
        /// The normative statement in MQTT 3.1.1.
        var statement3: StaticString
        var what: StaticString
    }

    var row: Row { Self.rows[Int(rawValue)] }
}
