import Base

/// A storage failure. Names the file and describes the problem.
package struct StoreError: Error, Equatable, CustomStringConvertible {
    /// The category of the failure, which alone determines how the caller can react.
    package enum Kind: Sendable {
        /// The stored data differs from what was written. Such data is never served and never
        /// skipped.
        case corruption
        /// The disk or the quota is used up.
        case full
        /// This process may not modify the files.
        case readOnly
        /// Written by a later release.
        case newerFormat
        /// Another process holds the directory.
        case inUse
        /// The data belongs to another cluster or node, or is not Apus data.
        case foreign
        /// Any other error from the operating system.
        case inputOutput
    }

    package var kind: Kind
    package var path: String
    package var problem: String

    package init(_ kind: Kind, _ path: String, _ problem: String) {
        self.kind = kind
        self.path = path
        self.problem = problem
    }

    package init(_ error: FileError) {
        let kind: Kind =
            switch error.cause {
            case .full: .full
            case .readOnly: .readOnly
            case .other, .missing: .inputOutput
            }
        self.init(kind, error.path, error.problem)
    }

    /// Whether a quota is used up. RocksDB passes on only the system's text for EDQUOT.
    package var isQuota: Bool { kind == .full && problem.contains("quota exceeded") }

    package var description: String { "\(path): \(problem)" }
}
