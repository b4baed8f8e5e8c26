import Admin
import Base
import FoundationEssentials
import Policy

extension AdminRequest {
    var inspector: AccessInspector { client.adminGateway.inspector }

    /// One sentence for each ban that keeps a client out. A tenant's key learns only that a ban of
    /// the whole cluster applies, because it may not list those.
    func describeBans(of client: ClientIdentity) -> [String] {
        let (inspector, now) = (inspector, wallTime)
        var texts = inspector.storedBans(of: client, now).map { ban in
            ban.tenant == nil && caller.tenant != nil
                ? "The cluster's administrator has banned its client ID, user or address."
                : Self.describe(ban)
        }
        if inspector.isBannedInFile(client, now) {
            texts.append("Its client ID, user or address is banned in authentication.banFile.")
        }
        return texts
    }

    private static func describe(_ ban: StoredBan) -> String {
        var text =
            switch ban.target {
            case .client(let name): "The client ID '\(name)'"
            case .user(let name): "The user '\(name)'"
            case .network(let one) where one.prefixCount == 128: "The address \(one.address)"
            case .network(let network): "The network \(network)"
            case .certificate(let fingerprint): "The certificate \(fingerprint)"
            }
        text += " is banned in \(ban.tenant.owner)"
        if ban.until != .distantFuture { text += " until \(ban.until.utcText)" }
        return text + (ban.reason.isEmpty ? "." : " (\(ban.reason)).")
    }
}

extension WallTime {
    /// To the second, such as `2026-01-31T12:00:00Z`.
    var utcText: String {
        Date(timeIntervalSince1970: Double(milliseconds / 1_000)).formatted(.iso8601)
    }
}
