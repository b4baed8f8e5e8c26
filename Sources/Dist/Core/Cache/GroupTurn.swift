import Base

/// The round-robin state that selects the next member of a shared group.
///
/// If the group is so busy that each member gets many messages within `runTime`, or within one turn
/// of the loop if that is longer, a member gets that many messages in a row. The messages of such a
/// run travel together, and no member waits long for its share. To keep the shares even, a run is
/// limited to the larger of `runWithoutHistoryMax` and a sixteenth of what each member has received
/// since the last pause.
///
/// ```
///  few messages:   A B C A B C ...
///  many:           A A A A B B B B C C C C ...
/// ```
package struct GroupTurn: Equatable {
    static let runTime = Duration.milliseconds(40)
    /// After a pause of this length, the measured message rate is discarded.
    static let pauseMin = Duration.milliseconds(200)
    /// A run of two speeds up a busy group, which in turn makes its next runs longer. Without such
    /// short runs, a group with many members would never get fast enough for long ones. Runs above
    /// `runMax` bring no further saving.
    static let runMin = 2
    static let runMax = 512
    /// Runs up to this length need no history. Otherwise a group of a thousand members would need
    /// seconds before each member has received sixteen messages.
    static let runWithoutHistoryMax = 8

    /// The index within the group of the member that got the last message.
    private var position = UInt32.max
    /// The number of messages left in that member's run.
    private var left: UInt32 = 0
    /// The number of the group's messages since `countedSince`, and in the previous interval.
    private var count: UInt32 = 0
    private var countBefore: UInt32 = 0
    private var countedSince = Instant.zero
    /// The number of the group's messages since the last pause.
    private var total: UInt64 = 0

    package init() {}

    /// Starts with the member after `position`, which may be any number.
    init(behind position: UInt32) { self.position = position }

    /// Returns the index of the member to which a message is offered first.
    package mutating func first(of members: Int, now: Instant) -> Int {
        let time = now - countedSince
        if time >= Self.runTime {
            if time < Self.pauseMin {
                countBefore = count
                total &+= UInt64(count)
            } else {
                (countBefore, total) = (0, 0)
            }
            (count, countedSince, left) = (0, now, 0)
        }
        return Int(left > 0 ? position : position &+ 1) % members
    }

    /// Records that the member at `position` gets the message. `mayRun` allows the member to get
    /// further messages in a row, which requires that its free capacity is known on this worker.
    package mutating func give(to position: Int, of members: Int, mayRun: Bool) {
        if !mayRun {
            (self.position, left) = (UInt32(position), 1)
        } else if left == 0 || Int(self.position) != position {
            self.position = UInt32(position)
            let part =
                min(Int(countBefore), max(Self.runWithoutHistoryMax * members, Int(total / 16)))
                / members
            left = part < Self.runMin ? 1 : UInt32(min(part, Self.runMax))
        }
        left &-= 1
        count &+= 1
    }

    /// The number of messages left in the current member's run.
    package var room: Int { Int(left) }

    /// Records that the current member got this many more messages. The count may exceed `room` if
    /// the messages arrived as one batch.
    package mutating func giveMore(_ messages: Int) {
        left -= min(left, UInt32(messages))
        count &+= UInt32(messages)
    }
}
