import Base
import NodeAPI

/// The range whose rows a backup needs next.
package struct ExportRequestBody: Decodable {
    package let store: String
    package let start: String?
}

/// An open export of one range.
package struct ExportBody: ResponseBody {
    package let id, cluster: String
    package let clusterVersion: UInt8
    package let end: String?
    package let time, wallTime, term: UInt64

    package init(_ export: BackupResponse.Export, now: WallTime) {
        id = "\(export.node.rawValue)-\(export.number)"
        cluster = export.cluster
        clusterVersion = export.clusterVersion.rawValue
        end = export.end.map { RangeNotation.text(of: $0) }
        time = export.time.milliseconds
        wallTime = now.milliseconds
        term = export.term
    }
}
