import Base

extension DataDirectory {
    /// Whether the node of a directory that is not open yet will restart as a member of its
    /// cluster, instead of joining one.
    package static func belongsToMember(_ path: String) -> Bool {
        (try? nodes(in: path))?.isEmpty == false && !FileBytes.exists(path + "/disposable")
    }
}
