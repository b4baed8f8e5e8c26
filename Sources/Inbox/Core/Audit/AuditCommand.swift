import Base

/// One step of a walk through all records of the inbox. Its result is an `AuditPage`. Sent from
/// `ClusterVersion.definitions`, to the range of the bucket `settled`.
///
/// ```
///   buckets:  0 ... all routes hold | settled ... routes are being renewed | visited ... 65,536
///   bytes:    mode u8 | settled u32 | visited u32
/// ```
package struct AuditCommand: Equatable, Sendable, WireRecord {
    /// Each mode also does what the earlier ones do.
    package enum Mode: UInt8, Sendable {
        /// Lists the queues that need a definition.
        case routine
        /// Makes them forget their revision, because the configuration may be older than they are.
        case afterRestore
        /// Applies every stored subscription again: its route, and its membership in a group.
        case afterRecovery
    }

    private(set) var mode: Mode
    var settled = 0
    var visited = 0

    package init(_ mode: Mode) { self.mode = mode }

    package var isAtEnd: Bool { settled >= BucketHeads.bucketCount }
    package var routingKey: [UInt8] { InboxKeys.bucketStart(UInt16(clamping: settled)) }

    package static var blank: Self { Self(.routine) }

    package mutating func code(_ wire: inout Wire) {
        var number = mode.rawValue
        wire.field(&number)
        mode = Mode(rawValue: number) ?? .routine
        wire.number(&settled, .u32)
        wire.number(&visited, .u32)
        wire.clamp(&settled, to: 0...BucketHeads.bucketCount)
        wire.clamp(&visited, to: 0...BucketHeads.bucketCount)
    }
}

/// The result of an `AuditCommand`.
package struct AuditPage: Equatable, Sendable, InboxResponse {
    /// The queue of a sink or a declared group, or the partition of a stream.
    package struct Queue: Equatable, Sendable {
        package fileprivate(set) var name: SessionName
        /// Whether only its tombstone is left.
        package fileprivate(set) var isDeleted: Bool
    }

    /// Equal to the command while routes are pending.
    package var next: AuditCommand
    package var queues: [Queue] = []

    package static var blank: Self { Self(next: .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&next)
        wire.list(&queues, .u16, blank: Queue(name: .blank, isDeleted: false)) { wire, queue in
            wire.field(&queue.name)
            wire.lenientFlag(&queue.isDeleted)
        }
    }
}
