import Base
import Inbox
import Policy

/// Creates an offline persistent session for a client that has not connected yet.
///
/// A connection that does not exist attaches and detaches. It has no owner epoch, so the inbox
/// rejects both commands as stale if a real client has attached first.
package struct SessionPreparation: Equatable, Sendable, WireRecord {
    /// No real connection has this token.
    package static let connectionToken = UInt64.max

    package private(set) var name: AdminSessionName
    private var user: [UInt8]
    /// 0 for the expiry interval of the tenant's MQTT 3.x sessions.
    private var expirySeconds: UInt32

    package init(_ name: AdminSessionName, user: [UInt8], expirySeconds: UInt32) {
        self.name = name
        self.user = user
        self.expirySeconds = expirySeconds
    }

    private var session: SessionName {
        SessionName(tenant: name.tenant.bytes, clientID: name.clientID)
    }

    package func attach(
        at address: WorkerAddress, _ settings: TenantSettings, _ limits: QueueLimits, hasRoom: Bool
    ) -> InboxCommand {
        let wanted = expirySeconds == 0 ? settings.mqtt3SessionSeconds : expirySeconds
        var command = AttachCommand(
            session: session, principal: user, ownerEpoch: .none, address: address,
            connectionToken: Self.connectionToken, cleanStart: false,
            expirySeconds: min(wanted, settings.mqtt5SessionSecondsMax), limits: limits,
            tenantSessionsMax: UInt32(clamping: settings.totalPersistentSessions))
        command.isNewRefused = !hasRoom
        return .attach(command)
    }

    package var detach: InboxCommand {
        .detach(DetachCommand(session: session, ownerEpoch: .none, reason: .discardWill))
    }

    /// Why the result of the attach command is not a session, or nil if it is one.
    package static func failure(in result: [UInt8]) -> AdminFailure? {
        if InboxResult.status(of: result) == .staleOwner { return .busy }
        return AttachResult.decode(result)?.isStored == true ? nil : .quotaExceeded
    }

    package static var blank: Self { Self(.blank, user: [], expirySeconds: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&name)
        wire.bytes16(&user)
        wire.field(&expirySeconds)
    }
}
