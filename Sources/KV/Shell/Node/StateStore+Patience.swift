import Base

extension StateStore {
    /// Like `ingest`, but tries again for a few seconds if the disk has no space. A compaction may
    /// have taken it, and returns it when it ends or fails. This blocks the calling thread.
    package func ingestPatiently(_ body: (any StateWriter) -> Void) throws(StoreError) {
        for _ in 0..<FullDiskLimits.checkpointRetriesMax {
            do throws(StoreError) {
                return try ingest(body)
            } catch {
                guard error.kind == .full else { throw error }
                BlockingPool.pause(FullDiskLimits.checkpointRetryDelay)
            }
        }
        try ingest(body)
    }
}
