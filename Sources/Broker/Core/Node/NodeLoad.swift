import Base
import Policy

/// How short of memory the node is.
package enum MemoryPressure: UInt64, Comparable, Sendable {
    case none
    /// Above the configured share: new clients are refused, publishers slowed.
    case high
    /// Above all of it: publishes are refused, and who does not read is disconnected.
    case over

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    /// What `used` bytes mean under the limits. A pressure that holds ends a twentieth below
    /// where it began, so that it does not come and go with each message.
    package static func of(_ used: Int, _ limits: NodeLimits, before: Self) -> Self {
        guard limits.memory > 0 else { return .none }
        let high = limits.memory / 100 * limits.memoryHighPercent
        let slack = limits.memory / 20
        if used >= limits.memory || before == .over && used >= limits.memory - slack {
            return .over
        }
        return used >= high || before > .none && used >= high - slack ? .high : .none
    }
}

/// What all loops of a node use together: clients, new connections, memory. Atomic numbers, read
/// and changed once per connection or turn.
package final class NodeLoad: Sendable {
    private enum Cell: Int, CaseIterable {
        case accepted
        case clients
        case pressure
        case memory
        case diskFull
        case othersFull
        case diskFree
        case diskTotal
        case queuedBytes
    }

    private let cells = AtomicCells(count: Cell.allCases.count)
    private let connects = SharedBucket()
    let leavers = SharedBucket()
    /// Shared by the `LargePacketGate` of every loop: bytes reserved, and connections that wait.
    let largePacketCells = AtomicCells(count: 2)

    package init() {}

    // MARK: Connections

    /// Counts a connection; false if it is one too many.
    package func accept(_ limits: NodeLimits) -> Bool {
        let before = cells.add(Cell.accepted.rawValue, 1)
        guard before >= UInt64(limits.acceptedMax) else { return true }
        cells.subtract(Cell.accepted.rawValue, 1)
        return false
    }

    package func leave() { cells.subtract(Cell.accepted.rawValue, 1) }

    /// A connection has come: how long no other may, for the sake of the rate.
    package func pauseAfterConnect(_ limits: NodeLimits, now: Instant) -> Duration {
        connects.force(1, TokenRate(perSecond: limits.connectRate), now: now)
    }

    /// A client wants in: false if there are as many as there may be.
    func takeSeat(_ limits: NodeLimits) -> Bool {
        let before = cells.add(Cell.clients.rawValue, 1)
        guard limits.connections > 0, before >= UInt64(limits.connections) else { return true }
        cells.subtract(Cell.clients.rawValue, 1)
        return false
    }

    func giveBackSeat() { cells.subtract(Cell.clients.rawValue, 1) }

    /// Clients of the node, and connections with those that are none yet or are ending.
    package var clients: Int { Int(cells.load(Cell.clients.rawValue)) }
    package var connections: Int { Int(cells.load(Cell.accepted.rawValue)) }

    // MARK: Disk

    /// Whether nothing more may be stored for clients that are away: here, or by so many others
    /// that ranges could lose their majorities.
    package var isDiskFull: Bool { isOwnDiskFull || cells.load(Cell.othersFull.rawValue) != 0 }

    /// What was measured here, and what the others are told: they must not hear their own news.
    package var isOwnDiskFull: Bool { cells.load(Cell.diskFull.rawValue) != 0 }

    /// Whether so many other disks are full that it matters here: `PeerDirectory.haveFullDisks`.
    package func recordOthers(areFull: Bool) {
        cells.publish(Cell.othersFull.rawValue, areFull ? 1 : 0)
    }

    /// Takes a measurement of free space. Returns whether the disk was full before. What holds ends
    /// an eighth above where it began.
    package func measuredDisk(free: UInt64, _ limits: NodeLimits) -> Bool {
        let before = isOwnDiskFull
        let reserve = UInt64(limits.diskReserve)
        let isFull = free < (before ? reserve + reserve / 8 : reserve)
        cells.publish(Cell.diskFull.rawValue, isFull ? 1 : 0)
        return before
    }

    // MARK: Queued messages

    /// A queue may hold this many times the room that is left.
    private static let backlogFactor = 4

    /// Takes a measurement of the data disk.
    package func recordDiskSpace(_ space: Directory.Space) {
        cells.publish(Cell.diskFree.rawValue, space.available)
        cells.publish(Cell.diskTotal.rawValue, space.total)
    }

    /// The queues of persistent sessions and groups have grown, or shrunk, by so many bytes.
    package func addQueuedBytes(_ change: Int) {
        if change != 0 {
            _ = cells.add(Cell.queuedBytes.rawValue, UInt64(truncatingIfNeeded: change))
        }
    }

    /// The largest backlog that may still grow.
    ///
    /// It is proportional to the room left in the budget and above the disk's reserve. As room runs
    /// out, the largest backlogs stop growing first, and their sum stays below the budget.
    package func backlogBytesMax(_ limits: NodeLimits) -> UInt64 {
        let disk = Int(clamping: cells.load(Cell.diskTotal.rawValue))
        let automatic = disk > 0 ? disk / 2 : limits.memory > 0 ? limits.memory / 4 : .max
        let queued = max(Int(truncatingIfNeeded: cells.load(Cell.queuedBytes.rawValue)), 0)
        var room = (limits.queuedBytesMax ?? automatic) - queued
        if disk > 0 {
            room = min(room, Int(clamping: cells.load(Cell.diskFree.rawValue)) - limits.diskReserve)
        }
        return UInt64(min(max(room, 0), .max / Self.backlogFactor) * Self.backlogFactor)
    }

    // MARK: Memory

    /// What the kernel holds for a connection that is idle, and counts to the control group: TCP
    /// socket 2368 bytes, inode 832, file and name 192 each (/proc/slabinfo), the poller's part.
    package static let kernelBytesPerConnection = 4_096

    /// The kernel's share of what the node uses.
    package var kernelBytes: Int { connections * Self.kernelBytesPerConnection }

    /// What the last measurement found.
    package var memory: Int { Int(cells.load(Cell.memory.rawValue)) }
    package var pressure: MemoryPressure {
        MemoryPressure(rawValue: cells.load(Cell.pressure.rawValue)) ?? .none
    }

    /// Takes a measurement. Returns the pressure before.
    package func measured(_ used: Int, _ limits: NodeLimits) -> MemoryPressure {
        let before = pressure
        cells.publish(Cell.memory.rawValue, UInt64(max(0, used)))
        cells.publish(
            Cell.pressure.rawValue, MemoryPressure.of(used, limits, before: before).rawValue)
        return before
    }
}
