import Base
import Policy
import Sinks

/// Something in a stored record that releases before a cluster version would refuse or misread.
///
/// This file lists them for all kinds of record, and `UpgradeGate` enforces them.
/// `StoredFeatureTests` fails if a record has a field that neither 0.6.0 nor this file knows.
package struct StoredFeature: Hashable, Sendable {
    /// A plural, such as "declared groups".
    package let subject: String
    package let version: ClusterVersion

    private init(_ subject: String, _ version: ClusterVersion) {
        self.subject = subject
        self.version = version
    }

    /// The `DefinitionTerms` of sinks and sources that came after the first release with sinks.
    package static let terms: [String: ClusterVersion] = [
        "from": .budgets, "deadLetters.blockAfter": .budgets, "http.forEach": .budgets,
        "postgres.forEach": .budgets, "mqtt.mappings": .budgets, "mqtt.cleanSession": .budgets,
        "mqtt.stateTopic": .budgets, "mqtt.remoteStateTopic": .budgets,
        "mqtt.resendRetained": .budgets,
        "http.syntax": .definitions, "postgres.address=list": .definitions,
        "outageMaxAge": .definitions, "outageQoS0Only": .definitions,
    ]

    /// The text of the refusal while the cluster has an earlier version.
    package var refusal: String { version.refusal(of: subject) }

    /// Parses rules, so do not call it on an event loop.
    package static func all(in record: some StoredRecord) -> [StoredFeature] {
        switch type(of: record).kind {
        case .tenant: (record as? StoredTenant).map(features) ?? []
        case .user: (record as? StoredUser).map(features) ?? []
        case .rules: (record as? StoredRules).map(features) ?? []
        case .ban: (record as? StoredBan).map(features) ?? []
        case .apiKey: (record as? StoredAPIKey).map(features) ?? []
        case .connector: (record as? StoredConnector).map(features) ?? []
        case .stream: [Self("streams", .budgets)]
        case .group: (record as? StoredGroup).map(features) ?? []
        }
    }

    private static func features(of tenant: StoredTenant) -> [Self] {
        tenant.settings.listing.compactMap { setting in
            switch (setting.row.name, setting.value) {
            case ("CompatibleWithRelease6", _), ("RefuseWhenQueuesFull", _):
                Self("stored values of \(setting.row.name)", .retention)
            case ("MaxTopicFiltersPerSub", .number(let most)) where most > 1_000:
                Self("stored values of MaxTopicFiltersPerSub above 1000", .fingerprints)
            default: nil
            }
        }
    }

    private static func features(of user: StoredUser) -> [Self] {
        let hashes = Self("generated secrets, bcrypt and salted SHA hashes", user.version)
        return user.version.hasManyPasswordHashes ? [hashes] : []
    }

    private static func features(of rules: StoredRules) -> [Self] {
        let table = try? rules.table()
        return [
            rules.isLocked ? Self("locked rules", .isolation) : nil,
            table?.namesListeners == true ? Self("rules with listener=", .definitions) : nil,
            table?.hasLiteralFilters == true ? Self("rules with literal=", .definitions) : nil,
            table?.namesGroups == true ? Self("rules with $share/ or $oshare/", .definitions) : nil,
            table?.deniesBehindPrefix == true
                ? Self("deny rules that name a prefix, such as $delayed/,", .definitions) : nil,
        ].compactMap { $0 }
    }

    private static func features(of ban: StoredBan) -> [Self] {
        ban.isLocked || ban.origin != nil ? [Self("locked and automatic bans", .isolation)] : []
    }

    private static func features(of key: StoredAPIKey) -> [Self] {
        let keys = Self("keys that expire, and the roles metrics and publisher,", key.version)
        return key.version.hasExpiringKeys ? [keys] : []
    }

    private static func features(of record: StoredConnector) -> [Self] {
        let given = (try? ConnectorDefinition(record))?.terms.given ?? []
        var general = [Self("sinks and sources", .isolation)]
        if record.overridesOrigin {
            general.append(Self("sinks that follow CompatibleWithRelease6", .retention))
        }
        if record.handover != nil {
            general.append(Self("sinks that change their source in order", .retention))
        }
        return general
            + given.sorted().compactMap { term in
                terms[term].map { Self("\(record.role)s with \(term)", $0) }
            }
    }

    private static func features(of group: StoredGroup) -> [Self] {
        [Self("declared groups", .budgets)]
            + (group.limitsFailures ? [Self("maxDeliveries and ackTimeout", .definitions)] : [])
    }
}

extension ClusterVersion {
    /// Says that something, named in the plural, waits for this version.
    package func refusal(of subject: String) -> String {
        "\(subject) need cluster version \(self); upgrade every node, then run "
            + "`apus ctl cluster finalize`"
    }
}
