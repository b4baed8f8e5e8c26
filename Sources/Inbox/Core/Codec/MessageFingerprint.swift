import Base

/// A hash of a QoS 2 message's topic and payload, which is stored with its packet ID.
///
/// A publisher that has lost its state counts from 1 again, and reaches IDs that it never released.
/// Only the content tells its new message from a repeat: some libraries repeat without DUP, and a
/// repeat may have another topic alias or a lower expiry. Part of the storage format.
package struct MessageFingerprint: Equatable, Sendable {
    let rawValue: UInt32

    /// Of a packet ID from before `ClusterVersion.fingerprints`.
    package static var unknown: MessageFingerprint { MessageFingerprint(rawValue: 0) }

    package func mayEqual(_ other: MessageFingerprint) -> Bool {
        self == other || self == .unknown || other == .unknown
    }
}

extension MessageFingerprint {
    /// `topic` includes its two length bytes.
    package init(topic: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer) {
        let hash = BucketHash.hash(topic) &* 3 &+ BucketHash.hash(payload)
        rawValue = max(UInt32(hash >> 32), 1)
    }
}
