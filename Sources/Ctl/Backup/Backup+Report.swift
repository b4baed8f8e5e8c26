import Backups
import Base
import JSONCoding
import Policy

extension Backup {
    /// Describes the backup below a headline.
    package func report(_ headline: String) -> CtlReport {
        let json: JSONValue = [
            "cluster": .text(manifest.cluster),
            "clusterVersion": .integer(Int(manifest.clusterVersion.rawValue)),
            "startedAt": .integer(Int(clamping: manifest.startedAt.milliseconds)),
            "bytes": .integer(manifest.files.reduce(0) { $0 + $1.byteCount }),
            "sessions": .integer(contents.sessions),
            "subscriptions": .integer(contents.subscriptions),
            "queuedMessages": .integer(contents.queuedMessages),
            "retainedMessages": .integer(contents.retainedMessages),
            "configurationRecords": .integer(contents.configurationRecords),
            "delayedMessages": .integer(contents.delayedMessages),
            "streams": .list(streams),
            "declaredGroups": .list(declaredGroups),
        ]
        let details = json.details(without: ["streams", "declaredGroups"])
        return CtlReport(
            json: json, text: ([headline, details] + tables).joined(separator: "\n\n"))
    }

    private var streams: [JSONValue] {
        contents.streams.map { Self.item($0.definition.tenant, $0.definition.name, $0.messages) }
    }

    private var declaredGroups: [JSONValue] {
        contents.declaredGroups.map {
            Self.item($0.definition.tenant, $0.definition.name, $0.messages)
        }
    }

    private static func item(_ tenant: TenantName, _ name: String, _ messages: Int) -> JSONValue {
        ["tenant": .text(tenant.text), "name": .text(name), "messages": .integer(messages)]
    }

    private var tables: [String] {
        [("STREAM", streams), ("DECLARED GROUP", declaredGroups)].compactMap { heading, items in
            guard !items.isEmpty else { return nil }
            return CtlReport.table(
                items, [heading: "name", "TENANT": "tenant", "MESSAGES": "messages"])
        }
    }
}
