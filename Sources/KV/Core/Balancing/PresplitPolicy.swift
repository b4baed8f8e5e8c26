/// An example of a `SplitPolicy`: it splits the inbox store in advance of any load.
///
/// Inbox keys begin with a two-byte hash, so equal parts of the key space get equal numbers of
/// sessions. The policy splits the store at the boundaries of `count` equal parts, and leaves every
/// other decision to a second policy.
/// ```swift
/// options.balancer?.policy = PresplitPolicy(count: 16)
/// ```
public struct PresplitPolicy: SplitPolicy {
    private static let buckets = 65_536
    private let count: Int
    private let fallback: any SplitPolicy

    public init(count: Int, then fallback: any SplitPolicy = StandardSplitPolicy()) {
        self.count = min(max(count, 1), Self.buckets)
        self.fallback = fallback
    }

    public func decide(_ range: RangeStatistics) -> SplitDecision {
        guard range.store == .inbox, range.rangeCount < count else { return fallback.decide(range) }
        let start = Self.bucket(of: range.startKey)
        let end = range.endKey.map(Self.bucket) ?? Self.buckets
        let inside = (1..<count).map { $0 * Self.buckets / count }.filter { start < $0 && $0 < end }
        guard !inside.isEmpty else { return fallback.decide(range) }
        let middle = inside[inside.count / 2]
        return .split(
            near: [UInt8(middle >> 8), UInt8(middle & 0xFF)], reason: "presplit into \(count)")
    }

    private static func bucket(of key: [UInt8]) -> Int {
        Int(key.first ?? 0) << 8 | Int(key.dropFirst().first ?? 0)
    }
}
