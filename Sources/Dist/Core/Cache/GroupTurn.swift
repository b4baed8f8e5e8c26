import Base

/// Whose turn it is among the members of a shared group.
///
/// Where the group gets so much that each member has many messages within `runTime`, or within one
/// turn of the loop if that takes longer, a member gets as many of them in a row: they travel
/// together, and nobody waits long for its part. No run is longer than `runFree`, or a sixteenth of
/// what each has had since the last pause, so that parts stay even.
///
/// ```
///  few messages:   A B C A B C ...
///  many:           A A A A B B B B C C C C ...
/// ```
package struct GroupTurn: Equatable {
    static let runTime = Duration.milliseconds(40)
    /// After such a pause nothing is known about what comes.
    static let pauseMin = Duration.milliseconds(200)
    /// A run of two makes a busy group faster, and its next runs longer: many members would never
    /// get fast enough for longer ones without it. Those above `runMax` cost no less.
    static let runMin = 2
    static let runMax = 512
    /// So many need not be earned: a thousand members took seconds to have sixteen each.
    static let runFree = 8

    /// The member that had the last message, counted from the group's first.
    private var position = UInt32.max
    /// Messages that it may still have before the next one's turn.
    private var left: UInt32 = 0
    /// The group's messages since `countedSince`, and those of the time before.
    private var count: UInt32 = 0
    private var countBefore: UInt32 = 0
    private var countedSince = Instant.zero
    /// All since the last pause.
    private var total: UInt64 = 0

    package init() {}

    /// The turn is that of the member behind `position`, which may be any number.
    init(behind position: UInt32) { self.position = position }

    /// The member to ask first whether it takes a message.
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

    /// The member at `position` gets it. `mayRun`: it may have more in a row, since its room is
    /// known here.
    package mutating func give(to position: Int, of members: Int, mayRun: Bool) {
        if !mayRun {
            (self.position, left) = (UInt32(position), 1)
        } else if left == 0 || Int(self.position) != position {
            self.position = UInt32(position)
            let part = min(Int(countBefore), max(Self.runFree * members, Int(total / 16))) / members
            left = part < Self.runMin ? 1 : UInt32(min(part, Self.runMax))
        }
        left &-= 1
        count &+= 1
    }

    /// How many more the member may have in a row.
    package var room: Int { Int(left) }

    /// It got this many more: beyond its room, too, if they came together.
    package mutating func giveMore(_ messages: Int) {
        left -= min(left, UInt32(messages))
        count &+= UInt32(messages)
    }
}
