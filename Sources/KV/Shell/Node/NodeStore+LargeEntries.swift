import Base
import EventLoops

/// Reads large entries back from the log's files, beside the thread that writes them.
extension NodeStore {
    func readEntry(
        at place: LogPlace, into record: LargeRecord, checksum: UInt32, for worker: WorkerIndex,
        ticket: UInt64
    ) {
        let folder = directory.logPath
        let isTaken = logReader.submit { [responses] in
            let isRead = (try? FileDisk.read(place, in: folder, into: record.mutableBytes)) != nil
            let isIntact = isRead && record.withBytes { Checksum.crc32c($0) } == checksum
            responses.put(.entry(isIntact: isIntact), worker: worker, token: ticket)
        }
        invariant(isTaken, "the queue of the log's reader is full")
    }

    /// The result is nil if the log has dropped the entry meanwhile.
    func readLog(at place: LogPlace, for loop: WorkerIndex, token: UInt64) {
        let folder = directory.logPath
        let isTaken = logReader.submit { [logParts] in
            var bytes = [UInt8](repeating: 0, count: place.count)
            let isRead = bytes.withUnsafeMutableBytes {
                (try? FileDisk.read(place, in: folder, into: $0)) != nil
            }
            logParts.put(isRead ? bytes : nil, worker: loop, token: token)
        }
        invariant(isTaken, "the queue of the log's reader is full")
    }
}
