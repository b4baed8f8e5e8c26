import Base

/// What one loop may write and can read.
///
/// Owned by the loop's `SendBuffer`, so that every encoder of a frame or command can reach it.
/// Invariant: `active` never falls, and `supported` contains it.
package struct VersionState: Sendable {
    package let supported: VersionRange
    /// The cluster's active version, as far as this loop knows. Nothing of a later version may be
    /// sent or proposed.
    package private(set) var active: ClusterVersion

    package init(supporting supported: VersionRange = .supported) {
        self.supported = supported
        active = supported.oldest
    }

    package mutating func activate(_ version: ClusterVersion?) {
        if let version { active = max(active, min(version, supported.newest)) }
    }
}
