import Base
import Inbox
import NodeAPI
import Policy

/// How far a tenant's queues may still grow. Space is divided in two steps by the same rule: a
/// consumer may hold `factor` times the space that is left, so the largest stop growing first.
///
/// ```
///   node's budget --> tenants, each limited by its quota --> the tenant's queues
/// ```
/// One tenant alone thus gets four fifths of the budget, and one queue four fifths of that. The
/// usage is that of applied commands, so the messages in flight can exceed the allowance.
package struct BacklogAllowance: Equatable {
    private static let factor = 4
    /// A tenant that holds this many times the node's remaining space is beyond its limit. The gap
    /// to `factor` lets its connected subscribers continue while other tenants grow.
    private static let refusalFactor = 32
    /// A tenant may always use this fraction of the budget, up to this many bytes.
    private static let guaranteedDivisor = 32
    private static let guaranteedBytesMax = 16 << 20
    /// The last part of a tenant's share is only for queues up to half its size, within these
    /// bounds. Otherwise each of a few abandoned queues would take most of what is left, until no
    /// other queue had room.
    private static let reserveDivisor = 8
    private static let reserveQueueBytes = (64 << 20)...(1 << 30)
    /// This many pages of replays fit into the room, because pages in flight are not yet counted.
    private static let replayPages = 16
    /// A reader that acknowledges in batches may hold this fraction of the room.
    private static let openReplayDivisor = 4
    /// A smaller page would need a commit for nearly every message.
    private static let replayPageBytesMin = 4 << 10

    /// The size up to which one of the tenant's queues may grow.
    package let queueBytesMax: UInt64
    package let level: TenantStorageLevel
    /// The bytes that the tenant may still add.
    private let room: Int
    private let isLimitedByQuota: Bool
    /// Whether the tenant is within its share of the disk.
    package let hasDiskSpace: Bool
    private let used: Int

    /// `used` is what the tenant has queued, of all its bytes `onDisk`. Those exclude streams,
    /// which `limits.streamBytes` bounds. Quota 0 is unlimited.
    package init(used: Int, quota: Int, _ space: NodeLoad.QueueSpace, onDisk: Int = 0) {
        self.used = used
        let left = min(space.left, .max / Self.refusalFactor)
        let guaranteed = min(space.budget / Self.guaranteedDivisor, Self.guaranteedBytesMax)
        // What the tenant adds also reduces what is left.
        let diskLeft = min(space.diskLeft, .max / Self.refusalFactor)
        let share = min(Self.factor * left - used, Self.factor * diskLeft - onDisk)
        var room = max(share / (Self.factor + 1), guaranteed - used)
        hasDiskSpace = onDisk < max(Self.factor * diskLeft, guaranteed)
        isLimitedByQuota = quota > 0 && quota - used <= room
        if isLimitedByQuota { room = quota - used }
        self.room = room
        let reserve = max(room, 0) / Self.reserveDivisor + used / Self.reserveDivisor
        let bounds = Self.reserveQueueBytes
        let inReserveMax = min(max(reserve / 2, bounds.lowerBound), bounds.upperBound)
        queueBytesMax = UInt64(
            min(max(room, 0) * Self.factor, room < reserve ? inReserveMax : .max))
        guard room <= 0 else {
            level = .withinLimit
            return
        }
        let exceedsQuota = quota > 0 && used - quota >= quota / 4
        let exceedsShare = used >= max(Self.refusalFactor * left, guaranteed + guaranteed / 4)
        level = exceedsQuota || exceedsShare ? .beyondLimit : .atLimit
    }

    init(_ account: TenantAccount, quota: Int, _ space: NodeLoad.QueueSpace) {
        self.init(
            used: account.used(.totalPersistentSessionSpaceBytes), quota: quota, space,
            onDisk: account.diskBytesWithoutStreams)
    }

    package var share: QueueShare { QueueShare(used: used, room: room, factor: Self.factor) }

    /// Whether a message of `size` bytes fits for all its receivers. Each command stores one copy.
    func fits(size: Int, receivers: Int, commands: Int) -> Bool {
        size * min(commands, receivers) + receivers * min(size, InboxLimits.sharedEntryBytes)
            <= room
    }

    /// Whether every queue of the tenant may grow, even one that holds all its messages.
    var admitsEveryQueue: Bool { level == .withinLimit && queueBytesMax > UInt64(clamping: used) }

    /// Whether the tenant may still queue as much again as it has queued.
    var hasHalfLeft: Bool { level == .withinLimit && used <= room }

    /// Whether a replay may queue a page. Its messages can wait in their stream, so the last fifth
    /// of the space goes only to a reader that has finished its previous page, or whose
    /// unacknowledged messages take little of the room.
    func admitsReplay(hasOpenPage: Bool, openBytes: () -> Int) -> Bool {
        if admitsEveryQueue { return true }
        return hasOpenPage ? openBytes() < room / Self.openReplayDivisor : level != .beyondLimit
    }

    /// The size at which a replay's page takes no further message.
    var replayPageBytes: UInt64 { UInt64(max(room / Self.replayPages, Self.replayPageBytesMin)) }

    /// Delayed messages may wait for months, so they leave at least as much room as they take.
    package func hasRoom(besidesDelayed bytes: Int) -> Bool {
        level == .withinLimit && bytes < room
    }

    /// Names the limit that stops the tenant's queues first.
    var cause: EventCause {
        isLimitedByQuota
            ? EventCause(
                "the tenant's quota has too little space for the queued messages",
                "TotalPersistentSessionSpaceBytes")
            : EventCause(
                DropReason.queueBudget.cause.text, "limits.queuedBytes", "limits.diskReserve")
    }

}
