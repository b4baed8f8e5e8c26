import Base

/// What snapshots between nodes may cost.
package enum SnapshotLimits {
    /// Bytes of a snapshot in one message.
    package static let partBytesMax = 256 << 10
    /// Snapshots that a node sends, and that it receives, at a time; further ones are tried again.
    package static let sendingMax = 4
    package static let receivingMax = 4
    /// Free bytes of the disk below which a node takes no snapshots: its log and its checkpoints
    /// need them, and so does its next start.
    package static let freeBytesMin: UInt64 = 256 << 20
    /// Bytes that a node sends of all its snapshots in a second: a disk and a link have other work.
    package static let bytesPerSecond = 64 << 20
    /// Election timeouts until a part is asked for again, and until the other side is given up.
    package static let retryTimeouts = 1
    package static let silenceTimeouts = 8
    /// Ranges of which a node hears and has nothing, remembered until they are here.
    package static let uninitializedReplicasMax = 1_024
}
