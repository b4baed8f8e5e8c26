import APIModel
import Base
import Inbox
import Policy

/// Finds stored messages of a session or a shared group that a tenant's new settings can destroy.
///
/// A setting does that by displacing messages, or by ending sessions. The other policies, limits
/// and quotas refuse new messages, and keep the stored ones.
struct SettingsLoss {
    /// A changed setting, and the sessions that it can end earlier than before. An expiry is not
    /// sure to, because the client may never stay away for that long.
    private typealias Ending = (
        setting: String, isSure: Bool, applies: (JSONView<SessionBody>) -> Bool
    )

    /// A new expiry begins only after a client has returned for its messages. This much outlasts
    /// a reconnect or a deployment that interrupts their delivery.
    private static let safeExpirySeconds: UInt32 = 3_600

    private let tenant: TenantName
    private let old, new: TenantSettings
    private let records: StoredConfiguration
    private let client: APIClient
    /// Reports a change that may be harmless.
    private let warn: (String) -> Void

    init(
        of tenant: TenantName, from before: ClusterModel, to after: ClusterModel,
        _ client: APIClient, warn: @escaping (String) -> Void
    ) {
        self.tenant = tenant
        old = before.tenants.settings(for: tenant)
        new = after.tenants.settings(for: tenant)
        records = after.records
        self.client = client
        self.warn = warn
    }

    func first() throws -> String? { try sessionLoss() ?? groupLoss() }

    /// These apply from the next connection of a persistent session.
    private var persistentEndings: [Ending] {
        var endings: [Ending] = []
        func add(_ setting: String, isSure: Bool = false, ifExpiry test: @escaping (Int) -> Bool) {
            endings.append(
                (setting, isSure, { $0.sessionExpiryInterval.map(test) == true }))
        }
        if new.forceTransient, !old.forceTransient {
            add("ForceTransient", isSure: true) { _ in true }
        }
        for limit in [\TenantSettings.mqtt3SessionSeconds, \.mqtt5SessionSecondsMax]
        where new[keyPath: limit] < min(old[keyPath: limit], Self.safeExpirySeconds) {
            add("MaxSessionExpirySeconds") { $0 > new[keyPath: limit] }
        }
        if new.sessionExpirySecondsMin
            < min(old.sessionExpirySecondsMin, Int(Self.safeExpirySeconds))
        {
            add("MinSessionExpirySeconds") { $0 == old.sessionExpirySecondsMin }
        }
        return endings
    }

    /// These disconnect clients, which ends a clean session.
    private var cleanEndings: [Ending] {
        var endings: [Ending] = []
        func add(_ setting: String, version: String) {
            func applies(_ session: JSONView<SessionBody>) -> Bool {
                session.stored != true
                    && (session.connection?.protocolVersion ?? version) == version
            }
            endings.append((setting, true, applies))
        }
        if old.mqtt31Enabled, !new.mqtt31Enabled { add("MQTT3Enabled", version: "3.1") }
        if old.mqtt311Enabled, !new.mqtt311Enabled { add("MQTT4Enabled", version: "3.1.1") }
        if old.mqtt5Enabled, !new.mqtt5Enabled { add("MQTT5Enabled", version: "5.0") }
        return endings
    }

    private func sessionLoss() throws -> String? {
        let isSmaller =
            new.sessionQueueMessagesMax < old.sessionQueueMessagesMax
            || new.sessionQueueBytesMax < old.sessionQueueBytesMax
        let dropsAny =
            new.slowConsumerPolicy == .dropOldest
            && (isSmaller || old.slowConsumerPolicy != .dropOldest)
        let dropsQoS0 = new.qos0DropOldest && (isSmaller || !old.qos0DropOldest)
        let endings = persistentEndings
        guard dropsAny || dropsQoS0 || !endings.isEmpty else { return nil }
        let limits = QueueLimits(
            messagesMax: UInt32(clamping: new.sessionQueueMessagesMax),
            bytesMax: UInt64(new.sessionQueueBytesMax), policy: .dropOldest)
        return try client.firstResult(SessionBody.self, APIPath("sessions"), of: tenant) {
            session in
            let count = session.amount(\.queuedMessages)
            guard count > 0 else { return nil }
            let subject = "the \(count) messages of session '\(session.cell(\.clientID))'"
            if let ending = endings.first(where: { $0.applies(session) }) {
                if ending.isSure {
                    return "\(ending.setting) can discard \(subject) once it has reconnected"
                }
                warn("\(ending.setting) may end sessions before their queues are delivered")
            }
            let bytes = session.amount(\.queuedBytes)
            // The size of the next message is not known, so the average stands for it.
            guard
                QueueAdmission.isFull(limits, messages: count, bytes: bytes, adding: bytes / count)
            else { return nil }
            if dropsAny { return "\(subject) fill its queue, so dropOldest drops some of them" }
            guard dropsQoS0 else { return nil }
            return try client.firstResult(
                QueuedMessageBody.self, APIPath("sessions", session.clientID ?? "", "queue"),
                of: tenant
            ) {
                $0.amount(\.qos) == 0 ? "QoS0DropOldest can drop some of \(subject)" : nil
            }
        }
    }

    /// A group never displaces messages, but drops them when its last member's session ends.
    private func groupLoss() throws -> String? {
        let endings = persistentEndings + cleanEndings
        guard !endings.isEmpty else { return nil }
        let kept = records.groups(in: .only(tenant)).map(\.record).filter(\.keepsWithoutMembers)
        return try client.firstResult(GroupBody.self, APIPath("groups"), of: tenant) { group in
            let count = group.amount(\.queuedMessages)
            guard count > 0, let name = group.name,
                !kept.contains(where: { $0.subscription.utf8.elementsEqual(name.utf8) })
            else { return nil }
            let members = try client.allItems(
                SessionBody.self,
                APIPath("subscribers").with([
                    "tenant": tenant.text, "filter": name, "details": "true",
                ]))
            let found = members.compactMap { member in endings.first { $0.applies(member) } }
            guard let ending = found.first else { return nil }
            let loss =
                "\(ending.setting) can discard the \(count) messages of group '\(name)' by ending "
                + "the sessions of its members"
            if found.count(where: { $0.isSure }) == members.count { return loss }
            warn(loss)
            return nil
        }
    }
}
