import Base

/// Says that a queue's entry is the copy of a message that was sent to a client directly, and that
/// the client did not acknowledge in time.
///
/// From `ClusterVersion.purges` on, the mark precedes the entry's subscription
/// identifiers. No identifier of a client has bit 30, and no word of a mark has the bit of an
/// `OrderedGroupMark`.
///
/// ```
///   2^30 + packet ID | serial | connection, high 31 bits | connection, low 31 bits
/// ```
package struct DirectMark: Equatable, Sendable {
    package static var wordCount: Int { 4 }
    private static var flag: UInt32 { 1 << 30 }
    private static var wordMask: UInt32 { 1 << 31 - 1 }

    /// Names the connection that got the message; see `connection(_:token:_:)`.
    package let connection: UInt64
    /// Tells the message from a later one with the same packet ID.
    package let serial: UInt32
    package let packetID: UInt16

    package init(connection: UInt64, serial: UInt32, packetID: UInt16) {
        self.connection = connection
        self.serial = serial & Self.wordMask
        self.packetID = packetID
    }

    /// For a message whose subscriber's node was declared dead. That node may still be running,
    /// and nobody knows whether it has sent the message.
    package init(lostOn connection: UInt64) {
        self.init(connection: connection, serial: 0, packetID: 0)
    }

    package var isLost: Bool { packetID == 0 }

    /// A hash of 62 bits, which is the same on every node.
    package static func connection(_ address: WorkerAddress, token: UInt64, _ epoch: OwnerEpoch)
        -> UInt64
    {
        let name = Wire.encode { $0.put(address, token, epoch) }
        return BucketHash.hash(name) >> 2
    }

    package var words: [UInt32] {
        [
            Self.flag | UInt32(packetID), serial, UInt32(connection >> 31),
            UInt32(truncatingIfNeeded: connection) & Self.wordMask,
        ]
    }

    /// Reads the mark of an entry's identifiers.
    package init?(identifiers: some RandomAccessCollection<UInt32>) {
        guard identifiers.count >= Self.wordCount else { return nil }
        var words = identifiers.makeIterator()
        func next() -> UInt32 { words.next() ?? 0 }
        let first = next()
        guard first & ~0xFFFF == Self.flag else { return nil }
        packetID = UInt16(truncatingIfNeeded: first)
        serial = next()
        connection = UInt64(next() & Self.wordMask) << 31 | UInt64(next() & Self.wordMask)
    }

    /// The same for big-endian identifiers, as a command and a row have them.
    package init?(identifierBytes bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= 4 * Self.wordCount else { return nil }
        var fields = FieldReader(bytes)
        self.init(identifiers: (0..<Self.wordCount).map { _ in fields.u32() })
    }
}
