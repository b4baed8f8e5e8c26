import Base

/// Removes entries from one tenant's queue in a sink for all tenants. It names the incarnation, so
/// a late command spares the successor of a purged tenant. Its status is then `noSession`.
///
/// ```
///   tenant s16 | queue ID s16 | incarnation u64 | count u16 | sequence u64 ...
/// ```
package struct FinishCommand: Equatable, Sendable, WireRecord {
    package private(set) var queue: SessionName
    private(set) var incarnation: UInt64
    /// At most `InboxLimits.itemsPerCommandMax`.
    private(set) var sequences: [UInt64]

    package init(queue: SessionName, incarnation: UInt64, sequences: [UInt64]) {
        self.queue = queue
        self.incarnation = incarnation
        self.sequences = sequences
    }

    package static var blank: Self { Self(queue: .blank, incarnation: 0, sequences: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&queue)
        wire.field(&incarnation)
        wire.list(&sequences, .u16, atMost: InboxLimits.itemsPerCommandMax)
    }
}
