import Base

/// The messages that were stored for a consumer when a change began.
///
/// No change discards or misdirects them. It lets them keep the old definition, or else it waits
/// briefly until they are delivered, and is refused if some remain. Later messages belong to the
/// new definition, so a busy consumer can be changed. The mark is a position, and never an age.
package protocol BacklogMark {
    /// Blocks. Returns how many of them are not delivered yet, or an upper bound.
    func remaining() throws(QueueError) -> Int
}

extension NodeChannel {
    /// Waits for the marked messages, and returns how many of each mark remain. `isMoving` is false
    /// if nobody takes them now, and waiting would only delay the refusal.
    package func drain(_ marks: [any BacklogMark], isMoving: Bool) throws(QueueError) -> [Int] {
        let deadline = now + ManagementLimits.drainTime
        var counts = marks.map { _ in Int.max }
        while true {
            for index in marks.indices where counts[index] > 0 {
                counts[index] = try marks[index].remaining()
            }
            guard counts.contains(where: { $0 > 0 }), isMoving, now < deadline, !isClosed else {
                return counts
            }
            runtime.wait(for: ManagementLimits.waitSlice)
        }
    }
}
