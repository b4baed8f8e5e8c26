import Policy

extension MetricID {
    /// The position of a service's metric in `MetricsSnapshot`.
    package init(_ slot: ServiceMetric.Slot) {
        switch slot {
        case .first: self = .serviceSlot1
        case .second: self = .serviceSlot2
        case .third: self = .serviceSlot3
        case .fourth: self = .serviceSlot4
        }
    }
}
