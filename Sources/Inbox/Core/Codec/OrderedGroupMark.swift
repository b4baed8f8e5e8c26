import Base

/// Identifies the ordered group through which a message has entered a persistent member's own
/// queue, so that it can be returned if the member may not read it, or if its session ends.
/// From `ClusterVersion.settlesTransfers` on, the QoS 2 messages of a `$share` group have it too.
///
/// From `ClusterVersion.isolation` on, the mark is the last of the entry's subscription
/// identifiers. Its highest bit is set, which no identifier of a client has.
@usableFromInline
package enum OrderedGroupMark {
    @inlinable static var bit: UInt32 { 1 << 31 }

    /// The mark of the group whose inbox has this client ID.
    package static func of(_ groupID: [UInt8]) -> UInt32 {
        bit | UInt32(truncatingIfNeeded: groupID.withUnsafeBytes { BucketHash.hash($0) })
    }

    /// Whether big-endian identifiers, as a command and a row have them, end with a mark.
    static func isAmong(_ bytes: some Collection<UInt8>) -> Bool {
        bytes.suffix(4).first ?? 0 >= 0x80
    }

    /// Removes the mark from an entry's identifiers and returns it.
    @inlinable
    package static func remove(from identifiers: inout UnsafeBufferPointer<UInt32>) -> UInt32? {
        guard let last = identifiers.last, last & bit != 0 else { return nil }
        identifiers = UnsafeBufferPointer(rebasing: identifiers.dropLast())
        return last
    }
}
