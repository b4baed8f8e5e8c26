import Base

/// Divides commands that touch several keys when their range is split, so that each part gets its
/// share, and says when commands time out.
///
/// Called on the client's loop while the client redistributes or expires its pending batches.
package protocol CommandSplitter: AnyObject {
    /// Returns the shares of a command in the order of `parts`, or nil if the whole command goes to
    /// the part that contains its key. `token` is nil if no caller waits for the result any more.
    /// The first share keeps the token; the others get new ones.
    func cut(_ command: RawSpan, of store: StoreKind, token: UInt64?, into parts: [KeyBounds])
        -> [SplitCommand]?

    func timeout(of token: UInt64) -> CommandTimeout
}

/// When a command that cannot be proposed fails.
package enum CommandTimeout: Sendable {
    /// After `RangeLimits.unproposedTimeMax`.
    case own
    /// Likewise, and together with any earlier such command to its range. It would otherwise
    /// overtake the repetition of that command.
    case shared
    /// Its sender would retry it behind later commands, which it must precede.
    case never
}

/// The share of a command that goes to one part of a split range.
package struct SplitCommand {
    /// Index of the part.
    package var part: Int
    package var key: [UInt8]
    package var command: [UInt8]
    /// Unused if no caller waits for the result.
    package var token: UInt64

    package init(part: Int, key: [UInt8], command: [UInt8], token: UInt64) {
        self.part = part
        self.key = key
        self.command = command
        self.token = token
    }
}
