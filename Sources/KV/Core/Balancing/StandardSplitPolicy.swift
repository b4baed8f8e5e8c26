/// The default policy. It splits by load or, failing that, by size.
public struct StandardSplitPolicy: SplitPolicy {
    public var load: LoadSplitPolicy
    public var size: SizeSplitPolicy

    public init(load: LoadSplitPolicy = .init(), size: SizeSplitPolicy = .init()) {
        self.load = load
        self.size = size
    }

    public func decide(_ range: RangeStatistics) -> SplitDecision {
        let byLoad = load.decide(range)
        if case .split = byLoad { return byLoad }
        let bySize = size.decide(range)
        return bySize == .keep ? byLoad : bySize
    }
}
