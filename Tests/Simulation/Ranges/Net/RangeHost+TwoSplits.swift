import Base
import KV

extension RangeHost {
    /// Requests two splits of a range at once, and checks that at most one is accepted. Returns
    /// whether the first was.
    package func requestTwoSplits(of range: RangeDescriptor) -> Bool {
        _ = takeOutcomes(for: .test)
        for number: UInt64 in 1...2 {
            requestSplit(
                range.id, near: nil, expectedBoundaryVersion: range.boundaryVersion,
                ticket: RangeChangeTicket(.test, number))
        }
        let refused = takeOutcomes(for: .test)
        invariant(refused.last?.ticket.number == 2, "\(range.id) accepts two splits at once")
        return refused.count == 1
    }
}
