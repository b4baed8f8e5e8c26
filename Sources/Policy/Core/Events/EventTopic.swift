import Base

/// The MQTT topics of platform events: `$SYS/events/TYPE/CLIENT`. No client and no API caller can
/// publish below `$SYS/events`; see `ReservedTopics`.
package enum EventTopic {
    package static let prefix = "$SYS/events/"
    /// The maximum length in bytes of the level for the client ID.
    static let levelBytesMax = 256

    package static func name(_ type: PlatformEventType, clientID: String) -> [UInt8] {
        Array("\(prefix)\(type.rawValue)/".utf8) + level(Array(clientID.utf8))
    }

    /// Percent-encodes the bytes that cannot be part of a topic level. A long ID is replaced by
    /// `%-` and its SHA-256 digest, which no other ID is encoded as.
    private static func level(_ clientID: [UInt8]) -> [UInt8] {
        var level: [UInt8] = []
        for byte in clientID.prefix(levelBytesMax + 1) {
            if byte < 0x20 || byte == 0x7F || "/+#%".utf8.contains(byte) {
                level += [UInt8(ascii: "%")] + hex(byte)
            } else {
                level.append(byte)
            }
        }
        if level.count <= levelBytesMax { return level }
        return Array("%-".utf8) + Digest.sha256(clientID).flatMap(hex)
    }

    private static func hex(_ byte: UInt8) -> [UInt8] {
        [byte >> 4, byte & 15].map { $0 < 10 ? 0x30 + $0 : 0x37 + $0 }
    }
}
