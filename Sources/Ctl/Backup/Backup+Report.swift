import Backups
import Base
import JSONCoding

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
        ]
        return CtlReport(json: json, text: headline + "\n\n" + json.details())
    }
}
