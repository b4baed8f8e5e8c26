import Base

/// Recognizes a client that has changed its client ID.
struct WillIdentity: Hashable {
    let tenant: [UInt8]
    let user: [UInt8]
    let hash: UInt64

    /// The same on every node.
    static func hash(topic: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer) -> UInt64 {
        BucketHash.hash(topic) &* 31 &+ BucketHash.hash(payload)
    }
}
