/// Keeps the leases of an ordered group behind its older messages in a member's own queue.
///
/// Before `ClusterVersion.fingerprints`, and under a policy that drops messages, a persistent
/// member gets an ordered group's messages through its own queue. After a change, both queues may
/// hold messages of one publisher. Owned by the member's connection, and bounded by its credit.
struct HeldGroupPushes {
    /// The first timer may fire at once, so it takes two to show that no older message follows.
    private static var quietTimers: UInt8 { 2 }

    private var pushes: [[UInt8]] = []
    private var timersLeft: UInt8 = 0
    /// The sequence of the latest older message.
    private var latest: UInt64 = 0

    var isEmpty: Bool { pushes.isEmpty }
    /// Whether the own queue has recently delivered a message of an ordered group.
    var expectsOlder: Bool { timersLeft > 0 }

    mutating func recordOlderMessage(_ sequence: UInt64) {
        timersLeft = Self.quietTimers
        latest = sequence
    }

    /// Call at each credit timer. A message that the client has not finished may hold up more.
    mutating func timerFired(isOpen: (UInt64) -> Bool) {
        if timersLeft > 1 || timersLeft == 1 && !isOpen(latest) { timersLeft -= 1 }
    }

    mutating func hold(_ push: [UInt8]) { pushes.append(push) }

    mutating func takeAll() -> [[UInt8]] {
        defer { pushes = [] }
        return pushes
    }
}
