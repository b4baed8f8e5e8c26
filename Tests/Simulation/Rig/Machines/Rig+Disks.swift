/// Faults of a node's disk, for tests outside this module.
extension Rig {
    package func slowDisk(of node: Int, syncTime: Duration) { disks[node].syncTime = syncTime }

    /// Needs `RigOptions.measureDisks`.
    package func fillDisk(of node: Int, _ isFull: Bool = true) { disks[node].isFull = isFull }

    package func fillDisk(of node: Int, leaving bytes: UInt64) {
        disks[node].freeBytesWhenFull = bytes
        fillDisk(of: node)
    }

    package func retainedBytes(countedBy node: Int) -> Int {
        monitor?.processes[node]?.accounts.account(of: .standard).used(
            .totalRetainMessageSpaceBytes) ?? 0
    }

    /// From now on, each `period` begins with a stall.
    package func stallDisk(of node: Int, for length: Duration, every period: Duration) {
        disks[node].stalls = StallCycle(start: now, length: length, period: period)
    }

    package func endStalls(of node: Int) { disks[node].stalls = nil }
}
