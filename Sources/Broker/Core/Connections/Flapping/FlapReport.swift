import Base
import Policy

/// A disconnect that a client has caused (`MessageKind.flapping`).
///
/// ```
///   tenant, client ID, user, address (empty for a verified user): length u16 and text each
/// ```
struct FlapReport: WireMessage {
    let tenant: TenantName
    let clientID: String
    private(set) var origin: BanOrigin

    /// Returns nil if the end of the connection does not count against the client.
    init?(_ client: ClientIdentity, endedBy event: DisconnectEvent, isIDBound: Bool) {
        switch event {
        case .byClient, .clientChannelError, .badPacket, .protocolViolation, .invalidTopic,
            .malformedTopic, .malformedTopicFilter:
            break
        case .kicked:
            // Otherwise somebody else may have taken the client ID over.
            guard event == .takenOver, isIDBound, client.isVerified else { return nil }
        case .byServer, .serverBusy, .resourceThrottled, .idle, .inboxTransientError,
            .invalidTopicFilter, .serverRedirected, .reAuthFailed, .noPubPermission,
            .exceedReceivingLimit, .exceedPubRate, .tooLargeSubscription, .tooLargeUnsubscription,
            .writeTimeout:
            return nil
        }
        guard let origin = BanOrigin(client),
            client.clientID.utf8.count <= StoredLimits.nameBytesMax
        else { return nil }
        (tenant, clientID, self.origin) = (client.tenant, client.clientID, origin)
    }

    func ban(_ settings: TenantSettings, at time: WallTime) -> StoredBan {
        let user = String(origin.user.escapedForLog.unicodeScalars.prefix(40))
        var ban = StoredBan(
            tenant: tenant, target: .client(clientID),
            until: time.advanced(bySeconds: UInt64(settings.flappingBanSeconds)),
            reason: "flapping: \(settings.flappingDisconnects) disconnects within "
                + "\(settings.flappingWindowSeconds) s "
                + (origin.address.isEmpty ? "as user '\(user)'" : "from \(origin.address)"))
        ban.origin = origin
        return ban
    }

    func write(to wire: inout Wire) { wire.put(tenant, clientID, origin.user, origin.address) }

    static func read(from wire: inout Wire) -> Self { Self(reading: &wire) }

    private init(reading wire: inout Wire) {
        (tenant, clientID) = (wire.read(), wire.read())
        origin = BanOrigin(user: wire.read(), address: wire.read())
    }
}

extension DisconnectEvent {
    static var takenOver: DisconnectEvent { .kicked(kicker: "another connection") }
}
