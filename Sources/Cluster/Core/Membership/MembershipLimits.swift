import Base

/// The limits of the membership protocol. No input from another node can grow a table or a packet
/// beyond them.
package enum MembershipLimits {
    /// The maximum number of known members, including those that have failed or left.
    package static let membersMax = 4_096
    /// The maximum size of a datagram. With IP and UDP headers it fits the minimum IPv6 MTU, so it
    /// is never fragmented.
    package static let datagramBytesMax = 1_232
    /// The maximum size of the plaintext, after subtracting the encryption overhead.
    package static let messageBytesMax = datagramBytesMax - CipherFormat.overhead
    /// The maximum size of one state exchange message. A table that does not fit is sent over
    /// several exchanges.
    package static let exchangeBytesMax = 4 << 20

    /// The maximum number of updates queued for broadcast. When the queue is full, the most often
    /// transmitted are dropped first.
    package static let updatesMax = 8_192
    /// The maximum number of pending indirect probes on behalf of other nodes.
    package static let relaysMax = 256
    /// The maximum number of warnings remembered in order to suppress repeats within
    /// `warningPause`.
    package static let warningsMax = 64
    package static let warningPause = Duration.seconds(60)
    /// The maximum number of seed addresses.
    package static let seedsMax = 256

    /// Limits on one node's metadata: the number of entries including tombstones, the size of a
    /// name, the size of a value, and the total size.
    package static let metadataEntriesMax = 32
    package static let metadataNameBytesMax = 32
    package static let metadataValueBytesMax = 512
    package static let metadataBytesMax = 2_048
    /// The maximum number of tombstones kept per node.
    package static let tombstonesMax = 8
}
