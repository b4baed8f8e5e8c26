import APIModel
import Base
import JSONCoding
import NodeSetup
import Policy

/// Finds what is valid in the changes of an import, but probably a mistake.
struct ImportWarnings {
    /// Each unknown tenant costs a request that asks every node.
    private static let tenantsMax = 20
    private static let combiningAccents: ClosedRange<UInt32> = 0x300...0x36F

    private let rehearsal: ImportRehearsal
    private let client: APIClient

    init(_ rehearsal: ImportRehearsal, _ client: APIClient) {
        self.rehearsal = rehearsal
        self.client = client
    }

    func all(about changes: [ImportPlan.Step], isDryRun: Bool) throws(CtlError) -> [String] {
        // A real import gets the node's own warnings about users, rules and mount points.
        var warnings = unknownTenants(changes.filter { isDryRun || $0.record.kind != .users })
        warnings += revocations(changes)
        if isDryRun { warnings += try unknownListeners(changes) }
        for step in changes {
            if Self.hasCombiningAccent(step.record.json),
                !Self.hasCombiningAccent(step.old ?? .null)
            {
                warnings.append(
                    "\(step.place): an accent is a character of its own, so it does not match the "
                        + "usual spelling; if an editor did that, save the file in Unicode NFC")
            }
            guard isDryRun, rehearsal.refusals.isEmpty,
                let rules = step.record.stored as? StoredRules
            else { continue }
            let response = try client.send(
                .post,
                APIPath("rules", "check").with(["tenant": rules.tenant?.text]),
                body: .body(
                    RuleCheckRequestBody.self,
                    [\.text: .text(rules.text), \.format: .text(rules.format.rawValue)])
            ).view(RuleCheckBody.self)
            warnings += (response.warnings ?? []).map { remark in
                let line = remark.line.map { "line \($0) " } ?? ""
                return "\(step.place): \(line)\(remark.cell(\.text))"
            }
        }
        return warnings
    }

    /// A node checks a queued message again at its delivery, and a delayed one when it is due.
    private func revocations(_ changes: [ImportPlan.Step]) -> [String] {
        func settings(_ step: ImportPlan.Step, _ model: ClusterModel) -> TenantSettings {
            model.tenants.settings(for: step.record.tenant ?? .standard)
        }
        let texts = changes.compactMap { step -> String? in
            let (old, new) = (settings(step, rehearsal.before), settings(step, rehearsal.after))
            return switch step.record.kind {
            case .rules: "the new rules also drop the queued and delayed messages that they deny"
            case .bans: "a new ban also drops the delayed messages of the clients that it bans"
            case .tenants where new.namesQueues && !old.namesQueues:
                "with QueuePrefix named, rules about $queue/NAME also drop queued messages"
            case .tenants, .users, .streams, .groups, .sinks, .sources, .keys, .balancer, .voters:
                nil
            }
        }
        return Set(texts).sorted()
    }

    private func unknownListeners(_ changes: [ImportPlan.Step]) throws(CtlError) -> [String] {
        let mounted = changes.compactMap { step in
            (step.record.stored as? StoredTenant)?.settings.mountPoints.map { (step.place, $0) }
        }
        guard !mounted.isEmpty else { return [] }
        let nodes = try client.send(.get, APIPath("cluster", "configuration"))
            .items(of: ConfigurationBody.self)
        let listeners = nodes.flatMap { $0.listeners ?? [] }.filter {
            ListenerConfiguration.Kind(rawValue: $0.cell(\.kind))?.isForClients == true
        }
        let names = Set(listeners.map { $0.cell(\.name) })
        return mounted.flatMap { place, setting in
            MountedListeners(setting).warnings(among: names, of: "the cluster")
                .map { "\(place): \($0)" }
        }
    }

    /// Any name is a valid tenant, so the rules of a misspelt one would protect nobody.
    private func unknownTenants(_ changes: [ImportPlan.Step]) -> [String] {
        let after = rehearsal.after
        var seen: Set<TenantName> = []
        let unknown = changes.filter { step in
            guard let tenant = step.record.tenant, !after.records.isDeleted(tenant),
                seen.insert(tenant).inserted
            else { return false }
            // A tenant needs no record of its own, so users show that other records are meant.
            let users = step.record.kind == .users ? rehearsal.before.records : after.records
            return step.action == .created && !after.tenants.isKnown(tenant)
                && users.count(of: .user, in: .only(tenant)) == 0
        }
        return unknown.prefix(Self.tenantsMax).compactMap { step in
            let name = step.record.tenant?.text ?? ""
            guard (try? client.send(.get, APIPath("tenants", name))) == nil else { return nil }
            let similar = EditDistance.closest(to: name, in: after.tenants.names.map(\.text))
            return "\(step.place): tenant '\(name)' is unknown so far"
                + (similar.map { "; did you mean '\($0)'?" } ?? "; check its spelling")
        }
    }

    private static func hasCombiningAccent(_ json: JSONValue) -> Bool {
        if let text = json.text {
            return text.unicodeScalars.contains { combiningAccents.contains($0.value) }
        }
        return (json.list ?? json.members?.map(\.value) ?? []).contains(where: hasCombiningAccent)
    }
}
