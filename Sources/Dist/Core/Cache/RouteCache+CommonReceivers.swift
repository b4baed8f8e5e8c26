import Base

/// Adds the `CommonReceiver`s to a plan when it is built, so that a cache hit costs nothing more.
extension RouteCache {
    /// Stands for the range in the `MatchedFilter` of a common receiver. No replica has it.
    private static var commonRange: UInt32 { .max }

    /// Replaces the common receivers, and drops the plans that were built with the old ones.
    package mutating func setCommonReceivers(_ receivers: [CommonReceiver]) {
        guard receivers != common.receivers else { return }
        common = (receivers, common.revision &+ 1)
        dropPlans()
    }

    @inline(never)
    func addCommonReceivers(of topic: UnsafeRawBufferPointer, to draft: inout PlanDraft) {
        for receiver in common.receivers where receiver.matches(topic) { draft.add(receiver) }
    }

    /// Makes the matching common receivers a part of the key of a shared plan.
    @inline(never)
    mutating func matchCommonReceivers(_ topic: UnsafeRawBufferPointer) {
        for (index, receiver) in common.receivers.enumerated() where receiver.matches(topic) {
            matched.append(
                MatchedFilter(
                    range: Self.commonRange, handle: UInt32(index), revision: common.revision,
                    holder: MatchedFilter.Holder.exact))
        }
    }

    /// The filters in `matched` that belong to ranges.
    var matchedInRanges: ArraySlice<MatchedFilter> {
        matched.prefix { $0.range != Self.commonRange }
    }

    func addMatchedCommonReceivers(to draft: inout PlanDraft) {
        for filter in matched where filter.range == Self.commonRange {
            draft.add(common.receivers[Int(filter.handle)])
        }
    }
}
