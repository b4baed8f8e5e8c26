import EventLoops

/// Decides when a set of files must be loaded again. Its owner polls it at a fixed interval.
///
/// A change counts only once two polls agree, because a certificate and its key are written one
/// after the other. Create the watch before reading the files, so that no change is missed.
struct FileWatch {
    /// The number of polls between two attempts to load the same files. An attempt can fail for
    /// reasons outside the files, such as a lack of descriptors.
    private static let pollsPerRetry = 150

    private let paths: [String]
    private let loaded: [FileStamp?]
    private var seen: [FileStamp?]
    /// The number of polls since `seen` last changed.
    private var quietPolls = 0

    init(_ paths: [String]) {
        self.paths = paths
        loaded = paths.map { FileStamp($0) }
        seen = loaded
    }

    /// Returns true if the files should be loaded now. After a success, replace the watch.
    mutating func poll() -> Bool {
        let current = paths.map { FileStamp($0) }
        quietPolls = current == seen ? quietPolls + 1 : 0
        seen = current
        return current != loaded && quietPolls % Self.pollsPerRetry == 1
    }
}
