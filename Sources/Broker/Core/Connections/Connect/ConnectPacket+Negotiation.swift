import Base
import Inbox
import MQTT
import Policy

/// What the broker grants in response to a CONNECT.
extension ConnectPacket {
    /// MQTT 3.1 requires a client id. 3.1.1 allows an empty one only with a clean session
    /// [MQTT-3.1.3-8]. 5.0 always allows an empty one.
    var hasUsableClientID: Bool {
        if !clientID.isEmpty { return true }
        switch version {
        case .v31: return false
        case .v311: return cleanStart
        case .v5: return true
        }
    }

    /// Whether the tenant of `principal` was taken from the user name, before its `/`.
    func namesTenant(of principal: Principal) -> Bool {
        guard let username, username.contains(UInt8(ascii: "/")) else {
            return false
        }
        return username.elementsEqual("\(principal.tenant.text)/\(principal.user)".utf8)
    }

    /// The session expiry interval that the client is granted; 0 for a transient session.
    func sessionExpirySeconds(within settings: TenantSettings) -> UInt32 {
        if settings.forceTransient { return 0 }
        if version != .v5 { return cleanStart ? 0 : settings.mqtt3SessionSeconds }
        let wanted = properties.sessionExpiryInterval
        if wanted == 0 { return 0 }
        let least = UInt32(clamping: settings.sessionExpirySecondsMin)
        return min(max(wanted, least), settings.mqtt5SessionSecondsMax)
    }

    /// The properties of the CONNACK that accepts this packet. Records in the session which
    /// features they announce as unavailable. No packet above `memoryBytesMax` fits in the node.
    func connackProperties(
        _ cold: SessionColdState, _ settings: inout TenantSettings, memoryBytesMax: Int,
        _ session: SessionHandle
    ) -> ConnackProperties {
        var properties = ConnackProperties()
        if cold.handshake.expirySeconds != self.properties.sessionExpiryInterval {
            properties.sessionExpiryInterval = cold.handshake.expirySeconds
        }
        if settings.receiveMaximum > 0 {
            properties.receiveMaximum = UInt16(clamping: settings.receiveMaximum)
        } else if session.pointee.windows.isStored {
            // A persistent session's outbox holds at most this many QoS 2 publishes.
            properties.receiveMaximum = UInt16(InboxLimits.outboxEntriesMax)
        }
        properties.maximumQoS = QoS(rawValue: UInt8(settings.maximumQoS)) ?? .exactlyOnce
        properties.retainAvailable = settings.retainEnabled
        properties.maximumPacketSize = UInt32(
            clamping: min(settings.packetBytesMax, memoryBytesMax))
        if cold.handshake.awaitsClientID { properties.assignedClientID = session.pointee.clientID }
        properties.topicAliasMaximum = UInt16(clamping: settings.topicAliasMax)
        properties.wildcardSubscriptionAvailable = settings.wildcardSubscriptionEnabled
        properties.subscriptionIDAvailable = settings.subscriptionIdentifierEnabled
        properties.sharedSubscriptionAvailable = settings.sharedSubscriptionEnabled
        if !settings.wildcardSubscriptionEnabled {
            session.pointee.flags.insert(.announcedNoWildcards)
        }
        if !settings.subscriptionIdentifierEnabled {
            session.pointee.flags.insert(.announcedNoSubscriptionIDs)
        }
        if !settings.sharedSubscriptionEnabled { session.pointee.flags.insert(.announcedNoShares) }
        if session.pointee.keepAlive != keepAlive {
            properties.serverKeepAlive = session.pointee.keepAlive
        }
        let additions = cold.handshake.connack.take()
        for (name, value) in additions?.userProperties ?? [] {
            properties.userProperties.append(name: name, value: value)
        }
        if self.properties.requestResponseInformation {
            let text =
                additions?.responseInformation.map { Array($0.utf8) }
                ?? ClientTopicTemplate(settings.responseInformation).expand(
                    clientID: session.pointee.clientID, user: session.pointee.principal)
            if let text, (1...0xFFFF).contains(text.count) { properties.responseInformation = text }
        }
        properties.authenticationMethod = self.properties.authenticationMethod
        if !cold.authentication.connackData.isEmpty {
            properties.authenticationData = cold.authentication.connackData
        }
        return properties
    }
}
