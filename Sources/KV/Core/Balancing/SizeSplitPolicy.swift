/// Splits a range in the middle of its data when it exceeds a size without its largest queue.
public struct SizeSplitPolicy: SplitPolicy {
    /// The largest range that is kept whole. 0 disables the policy.
    public var bytesMax: Int
    /// The least time between two splits of a range.
    public var ageMin = Duration.seconds(10)

    public init(bytesMax: Int = 512 << 20) { self.bytesMax = bytesMax }

    public func decide(_ range: RangeStatistics) -> SplitDecision {
        guard bytesMax > 0, range.bytes > bytesMax, range.age >= ageMin else { return .keep }
        guard range.keys > 1 else { return .postpone(reason: "size: one key holds all the data") }
        guard range.bytes - range.largestKeyBytes > bytesMax else {
            return .postpone(reason: "size: the excess is in one queue")
        }
        return .split(near: nil, reason: "size above \(bytesMax) bytes")
    }
}
