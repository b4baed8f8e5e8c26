/// The partitions of streams that one inbox range holds. Owned by its machine. The cluster's limit
/// on partitions bounds it.
struct RangeStreams {
    private var logs: [StreamLog] = []
    /// The bytes that this replica has trimmed and deleted since it was loaded.
    private(set) var deletedBytes: UInt64 = 0

    var isEmpty: Bool { logs.isEmpty }
    var bytes: UInt64 { logs.reduce(0) { $0 + $1.bytes } }
    var largestBytes: Int { Int(logs.reduce(0) { max($0, $1.bytes) }) }

    mutating func add(_ log: StreamLog) { logs.append(log) }
    mutating func remove(_ log: StreamLog) { logs.removeAll { $0 === log } }
    mutating func recordDeleted(bytes: UInt64) { deletedBytes += bytes }
}
