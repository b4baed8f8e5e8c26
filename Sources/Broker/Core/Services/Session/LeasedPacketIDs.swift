import Base
import Inbox

/// The packet IDs of a persistent session's messages that are not entries of its own queue: the
/// leases of groups, and direct messages. Owned by the session's `StoredState`.
final class LeasedPacketIDs {
    private static var range: ClosedRange<UInt16> { InboxLimits.leasedPacketIDs }

    /// One bit for each ID.
    private var used = InlineArray<16, UInt64>(repeating: 0)
    private var last = range.lowerBound
    private(set) var count = 0

    /// Takes the next free ID. There must be one.
    func take() -> UInt16 {
        invariant(count < Self.range.count, "all \(count) leased packet IDs are in use")
        repeat {
            last = last == Self.range.upperBound ? Self.range.lowerBound : last + 1
        } while !take(last)
        return last
    }

    /// Returns false if the ID is in use, or is not one of these.
    func take(_ packetID: UInt16) -> Bool {
        guard Self.range.contains(packetID) else { return false }
        let (word, bit) = Self.position(of: packetID)
        guard used[word] & bit == 0 else { return false }
        used[word] |= bit
        count += 1
        return true
    }

    func release(_ packetID: UInt16) {
        let (word, bit) = Self.position(of: packetID)
        invariant(used[word] & bit != 0, "the leased packet ID \(packetID) is not in use")
        used[word] &= ~bit
        count -= 1
    }

    private static func position(of packetID: UInt16) -> (word: Int, bit: UInt64) {
        let offset = Int(packetID - range.lowerBound)
        return (offset >> 6, 1 << UInt64(offset & 63))
    }
}

/// A message with a leased packet ID counts against the client's Receive Maximum.
extension Session {
    var freeLeasedIDs: Int { InboxLimits.leasedPacketIDs.count - Int(windows.leasedCount) }

    mutating func openLeased(_ stored: StoredState) -> UInt16 {
        windows.leasedCount += 1
        return stored.leasedIDs.take()
    }

    /// Returns false if that ID is not free.
    mutating func openLeased(_ packetID: UInt16, _ stored: StoredState) -> Bool {
        guard stored.leasedIDs.take(packetID) else { return false }
        windows.leasedCount += 1
        return true
    }

    mutating func finishLeased(_ packetID: UInt16, _ stored: StoredState) {
        windows.leasedCount -= 1
        stored.leasedIDs.release(packetID)
    }
}
