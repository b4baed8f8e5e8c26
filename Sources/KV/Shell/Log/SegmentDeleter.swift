import Base

/// Deletes the files of removed segments on a thread of its own.
///
/// Freeing a segment can occupy the disk for a tenth of a second, and the log's writes would wait
/// behind that. A file is therefore truncated in steps, with pauses between them. There are no
/// pauses while space is short or files pile up, so they never keep space that is needed.
///
/// Owned by a `FileDisk`. A file that remains when the process exits is deleted at the next start.
package final class SegmentDeleter: Sendable {
    private static let stepBytes = 1 << 20
    /// About ten times as long as a step takes on a disk that discards freed blocks.
    private static let stepPause = Duration.milliseconds(20)
    /// A checkpoint removes two or three segments. More wait only if the log outruns the steps.
    private static let waitingFilesMax = 3
    /// With this much space above the reserve, the files that wait make little difference.
    private static let ampleBytes: UInt64 = 2 << 30

    private let folder: String
    private let gauge: DiskGauge?
    private let thread = BlockingPool(threadCount: 1, queueLimit: 1_024)
    /// 1 after `stop`.
    private let stopping = AtomicCells(count: 1)

    init(folder: String, gauge: DiskGauge?) {
        self.folder = folder
        self.gauge = gauge
    }

    func deleteLater(_ path: String) {
        let isAccepted = thread.submit { self.delete(path, stepBytes: Self.stepBytes) }
        if !isAccepted { deleteNow(path) }
    }

    /// Frees the space before it returns, even if the thread has the file open.
    func deleteNow(_ path: String) { delete(path, stepBytes: .max) }

    /// Finishes the current file without pauses, and leaves the others.
    func stop() {
        stopping.publish(0, 1)
        thread.stop()
    }

    /// Whether there is time for a pause. `waitingFiles` does not include the current file.
    package static func mayPause(waitingFiles: Int, freeBytes: UInt64, reserveBytes: UInt64) -> Bool
    {
        waitingFiles <= waitingFilesMax && freeBytes >= reserveBytes + ampleBytes
    }

    private var mayPause: Bool {
        guard stopping.load(0) == 0, let space = try? Directory.space(at: folder) else {
            return false
        }
        return Self.mayPause(
            waitingFiles: thread.waitingCount,
            freeBytes: min(space.available, gauge?.freeBytes ?? .max),
            reserveBytes: gauge?.reserveBytes ?? 0)
    }

    private func delete(_ path: String, stepBytes: Int) {
        if let file = try? OpenFile(path, for: .writing), var size = try? file.size() {
            while size > 0 {
                size = max(0, size - stepBytes)
                try? file.truncate(to: size)
                if size > 0, mayPause { BlockingPool.pause(Self.stepPause) }
            }
        }
        try? Directory.remove(file: path)
    }
}
