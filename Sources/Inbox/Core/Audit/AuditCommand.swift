import Base

/// One step of a walk through all records of the inbox. Its result is an `AuditPage`. Sent from
/// `ClusterVersion.definitions`, to the range of the bucket `settled`.
///
/// ```
///   buckets:  0 ... all routes hold | settled ... routes are being renewed | visited ... 65,536
///   bytes:    mode u8 | settled u32 | visited u32
/// ```
package struct AuditCommand: Equatable, Sendable {
    /// Each mode also does what the earlier ones do.
    package enum Mode: UInt8, Sendable {
        /// Lists the queues that need a definition.
        case routine
        /// Makes them forget their revision, because the configuration may be older than they are.
        case afterRestore
        /// Applies every stored subscription again: its route, and its membership in a group.
        case afterRecovery
    }

    let mode: Mode
    var settled = 0
    var visited = 0

    package init(_ mode: Mode) { self.mode = mode }

    package var isAtEnd: Bool { settled >= BucketHeads.bucketCount }
    package var routingKey: [UInt8] { InboxKeys.bucketStart(UInt16(clamping: settled)) }

    package func encode(into writer: inout ByteWriter) {
        writer.append(mode.rawValue)
        writer.append(bigEndian: UInt32(settled))
        writer.append(bigEndian: UInt32(visited))
    }

    init(_ fields: inout FieldReader) {
        mode = Mode(rawValue: fields.u8()) ?? .routine
        settled = min(Int(fields.u32()), BucketHeads.bucketCount)
        visited = min(Int(fields.u32()), BucketHeads.bucketCount)
    }
}

/// The result of an `AuditCommand`.
package struct AuditPage: Equatable, Sendable {
    /// The queue of a sink or a declared group, or the partition of a stream.
    package struct Queue: Equatable, Sendable {
        package let name: SessionName
        /// Whether only its tombstone is left.
        package let isDeleted: Bool
    }

    /// Equal to the command while routes are pending.
    package var next: AuditCommand
    package var queues: [Queue] = []

    package static func decode(_ bytes: [UInt8]) -> AuditPage? {
        InboxResult.decode(bytes) { fields in
            let next = AuditCommand(&fields)
            let queues = fields.list16 { Queue(name: SessionName(&$0), isDeleted: $0.flag()) }
            return AuditPage(next: next, queues: queues)
        }
    }

    func encode(into writer: inout ByteWriter) {
        next.encode(into: &writer)
        writer.append(list16: queues) { writer, queue in
            queue.name.encode(into: &writer)
            writer.append(queue.isDeleted ? 1 : 0)
        }
    }
}
