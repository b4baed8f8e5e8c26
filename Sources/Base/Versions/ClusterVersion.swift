/// A numbered set of everything that nodes exchange and store: frames, commands, the results of
/// applying them, and files. It is also the format number of a data directory.
///
/// A cluster has one active version. No node writes anything of a later one, so that nodes of
/// different releases can work together. Docs/Internals/CONTRIBUTING.md explains how to add a
/// version.
package struct ClusterVersion: RawRepresentable, Hashable, Comparable, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Data from before 0.4.0. Every release reads it, but none shares a cluster with its writers.
    package static let legacy = ClusterVersion(rawValue: 1)
    /// Release 0.4.0, the first that supports rolling upgrades.
    package static let rollingUpgrades = ClusterVersion(rawValue: 2)
    /// Nodes exchange `MessageKind.isolation`.
    package static let isolation = ClusterVersion(rawValue: 3)
    /// Marks of QoS 2 last until their messages are done, and queues may outgrow default limits.
    package static let budgets = ClusterVersion(rawValue: 4)
    /// A stored definition may have fields that 0.6.0 refuses, such as `http.syntax`.
    package static let definitions = ClusterVersion(rawValue: 5)
    /// Sessions outlast an orderly stop, and queues take denied messages while they have room.
    package static let retention = ClusterVersion(rawValue: 6)
    /// Paged queues may have gaps, and an unreleased packet ID has its message's fingerprint.
    package static let fingerprints = ClusterVersion(rawValue: 7)

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

extension ClusterVersion: CustomStringConvertible {
    package var description: String { "\(rawValue)" }
}
