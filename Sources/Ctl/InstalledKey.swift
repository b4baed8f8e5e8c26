import FoundationEssentials
import Glibc
import NodeSetup

/// The API keys on this host that a node, the package or the image has generated.
enum InstalledKey {
    private static var paths: [String] {
        let directory = ProcessInfo.processInfo.environment["APUS_DATA_DIRECTORY"]
        return [
            GeneratedKey.path(in: directory ?? Configuration().dataDirectory),
            "/etc/apus/admin.key", "/var/lib/apus/admin.key",
        ]
    }

    /// The key files that this user may read.
    static var readablePaths: [String] { paths.filter { access($0, R_OK) == 0 } }

    /// Advice for a user who may not read a key; otherwise empty.
    static var hint: String {
        paths.first { access($0, R_OK) != 0 && errno == EACCES }
            .map { ", or use sudo if the key is in \($0)" } ?? ""
    }
}
