/// Finds the end of one line after another, and bounds their total size.
///
/// It remembers how far it has searched, so a line that arrives byte by byte costs no more than one
/// that arrives at once.
struct LineScanner {
    /// The bytes that further lines may have, including their line ends.
    private var bytesLeft: Int
    /// The leading bytes of the current line that are known to be text.
    private var searched = 0

    init(bytesMax: Int) { bytesLeft = bytesMax }

    var isInsideLine: Bool { searched > 0 }

    /// Returns the line that begins at `start` without its CR LF, or nil if it is incomplete.
    mutating func line(in bytes: RawSpan, from start: Int) throws(RequestFault) -> Range<Int>? {
        let available = bytes.byteCount - start
        let stop = start + min(available, bytesLeft)
        let end = HeaderText.endOfText(bytes, start + searched..<stop)
        if end < stop, bytes.byte(end) != 0x0D { throw .controlCharacter }
        guard end + 2 <= stop else {
            if available >= bytesLeft { throw .tooLarge }
            searched = end - start
            return nil
        }
        guard bytes.byte(end + 1) == 0x0A else { throw .controlCharacter }
        searched = 0
        bytesLeft -= end + 2 - start
        return start..<end
    }
}
