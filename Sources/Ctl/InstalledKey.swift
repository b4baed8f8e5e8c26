import Glibc

/// The API key that a new installation of the package or the image generates.
enum InstalledKey {
    private static let paths = ["/etc/apus/admin.key", "/var/lib/apus/admin.key"]

    /// The first of the key files that this user may read.
    static var readablePath: String? { paths.first { access($0, R_OK) == 0 } }

    /// Advice for a user who may not read the key; otherwise empty.
    static var hint: String {
        paths.first { access($0, R_OK) != 0 && errno == EACCES }
            .map { ", or use sudo if the key is in \($0)" } ?? ""
    }
}
