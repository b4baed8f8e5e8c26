import Base

/// Knows which commands concern several keys: when their range is cut, each part gets its share.
///
/// Called on the client's loop, while it deals out what it has under way.
package protocol CommandSplitter: AnyObject {
    /// The shares of a command in the order of `parts`; nil if it goes where its key lies. `token`
    /// is nil if nobody waits for the result any more; the first share keeps it, others get tokens
    /// of their own.
    func cut(_ command: RawSpan, token: UInt64?, into parts: [KeyBounds]) -> [SplitCommand]?
}

/// What one part of a range gets of a command.
package struct SplitCommand {
    /// Index of the part.
    package var part: Int
    package var key: [UInt8]
    package var command: [UInt8]
    /// Of no meaning if nobody waits.
    package var token: UInt64

    package init(part: Int, key: [UInt8], command: [UInt8], token: UInt64) {
        self.part = part
        self.key = key
        self.command = command
        self.token = token
    }
}
