/// Identifies one replica of one group. An id is never reused. A node that loses its copy of a
/// range rejoins with a new id, so that the old replica's votes and acknowledgements are not
/// attributed to the new one.
package struct ReplicaID: Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// No replica, as in no leader or no vote.
    package static var none: ReplicaID { ReplicaID(0) }
    /// The destination of log writes when storage is asynchronous.
    package static var appendThread: ReplicaID { ReplicaID(.max) }
    /// The destination of committed entries when storage is asynchronous.
    package static var applyThread: ReplicaID { ReplicaID(.max - 1) }

    /// Whether the id denotes a local storage or apply thread rather than a replica.
    package var isLocalThread: Bool { rawValue >= Self.applyThread.rawValue }

    package static func < (left: ReplicaID, right: ReplicaID) -> Bool {
        left.rawValue < right.rawValue
    }
}

extension ReplicaID: CustomStringConvertible {
    /// Hexadecimal, as in log messages.
    package var description: String { String(rawValue, radix: 16) }
}
