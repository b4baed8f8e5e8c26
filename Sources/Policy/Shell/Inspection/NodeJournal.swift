import Base

/// The newest entries of one topic. A thread beside the loops writes them, and a worker passes them
/// to the node that asks.
///
/// Shared by all threads, and kept only in memory. Bounded by `countMax` and `bytesMax`.
package final class NodeJournal: Sendable {
    package static let bytesMax = 1 << 20

    private struct Contents {
        var entries: ArraySlice<JournalEntry> = []
        var byteCount = 0
    }

    private let countMax: Int
    private let bytesMax: Int
    private let contents = Guarded(Contents())

    package init(countMax: Int = .max, bytesMax: Int = NodeJournal.bytesMax) {
        self.countMax = countMax
        self.bytesMax = bytesMax
    }

    package convenience init(_ entries: [JournalEntry]) {
        self.init()
        for entry in entries { append(entry) }
    }

    package func append(_ entry: JournalEntry) {
        contents.withLock { contents in
            contents.entries.append(entry)
            contents.byteCount += entry.byteCount
            while contents.entries.count > countMax || contents.byteCount > bytesMax {
                contents.byteCount -= contents.entries.removeFirst().byteCount
            }
            // A slice keeps its removed elements alive.
            if contents.entries.startIndex > contents.entries.count / 8 {
                contents.entries = Array(contents.entries)[...]
            }
        }
    }

    /// In the order in which they were appended.
    package func entries(from time: UInt64) -> [JournalEntry] {
        contents.withLock { $0.entries.filter { $0.time >= time } }
    }
}
