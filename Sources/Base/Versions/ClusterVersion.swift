/// A numbered set of everything that nodes exchange and store: frames, commands, the results of
/// applying them, and files. It is also the format number of a data directory.
///
/// A cluster has one active version. No node writes anything of a later one, so that nodes of
/// different releases can work together. Docs/Internals/CHANGING.md explains how to add a
/// version.
@usableFromInline
package struct ClusterVersion: RawRepresentable, Hashable, Comparable, Sendable {
    @usableFromInline package let rawValue: UInt8

    @inlinable
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Data from before 0.4.0. Every release reads it, but none shares a cluster with its writers.
    @inlinable package static var legacy: Self { Self(rawValue: 1) }
    /// Release 0.4.0, the first that supports rolling upgrades.
    @inlinable package static var rollingUpgrades: Self { Self(rawValue: 2) }
    /// Nodes exchange `MessageKind.isolation`.
    @inlinable package static var isolation: Self { Self(rawValue: 3) }
    /// Marks of QoS 2 last until their messages are done, and queues may outgrow default limits.
    @inlinable package static var budgets: Self { Self(rawValue: 4) }
    /// A stored definition may have fields that 0.6.0 refuses, such as `http.syntax`.
    @inlinable package static var definitions: Self { Self(rawValue: 5) }
    /// Sessions outlast an orderly stop, and queues take denied messages while they have room.
    @inlinable package static var retention: Self { Self(rawValue: 6) }
    /// Paged queues may have gaps, and an unreleased packet ID has its message's fingerprint.
    @inlinable package static var fingerprints: Self { Self(rawValue: 7) }
    /// A hand-over has the size of its backlog, and a queue is swept only when it is full.
    @inlinable package static var backlogs: Self { Self(rawValue: 8) }
    /// Tenants and users are purged, sessions have mount points, and messages may bypass queues.
    @inlinable package static var purges: Self { Self(rawValue: 9) }
    /// Release 0.12.0. `ClusterVersion+Capabilities.swift` lists what it permits.
    @inlinable package static var confinement: Self { Self(rawValue: 10) }

    @inlinable
    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

extension ClusterVersion: CustomStringConvertible {
    @usableFromInline package var description: String { "\(rawValue)" }
}
