import NodeAPI

/// The memory, the disk and the age of a node's process.
package struct ResourcesBody: ResponseBody {
    package let memoryUsedBytes: UInt64
    package let memoryLimitBytes, diskFreeBytes, diskSizeBytes, startedAt, uptimeSeconds: UInt64?
    package let origin: Inline<NodeOrigin>

    package init(
        _ snapshot: MetricsSnapshot, startedAt: UInt64?, now: UInt64, of origin: NodeOrigin
    ) {
        memoryUsedBytes = snapshot[.memoryUsed]
        memoryLimitBytes = snapshot[.memoryLimit].nonZero
        diskSizeBytes = snapshot[.diskTotal].nonZero
        diskFreeBytes = diskSizeBytes == nil ? nil : snapshot[.diskFree]
        self.startedAt = startedAt
        uptimeSeconds = startedAt.map { (now - min(now, $0)) / 1_000 }
        self.origin = Inline(origin)
    }
}
