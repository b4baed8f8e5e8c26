/// The position of a loop's check of its open connections after a reload.
///
/// There is one walk, however many reloads overlap. A reload during the walk does not send it back:
/// the walk goes on to the end of the table, and then covers the cells before that position again.
package struct CertificateWalk {
    package private(set) var isRunning = false
    private var next: Int32 = 0
    /// Where the current pass ends, unless the table ends first.
    private var end = Int32.max
    /// Where the following pass ends; 0 if none follows.
    private var secondEnd: Int32 = 0

    package init() {}

    /// Makes every cell due once more.
    package mutating func begin() { (isRunning, end, secondEnd) = (true, .max, next) }

    /// The next cell of a table with `count` cells, or nil when the walk is over.
    package mutating func takeCell(of count: Int32) -> Int32? {
        if next >= min(end, count) { (next, end, secondEnd) = (0, secondEnd, 0) }
        isRunning = next < min(end, count)
        guard isRunning else { return nil }
        defer { next += 1 }
        return next
    }
}
