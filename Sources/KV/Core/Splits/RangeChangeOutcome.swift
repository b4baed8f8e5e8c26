import Base

/// Identifies a request to split a range or to transfer its leadership.
package struct RangeChangeTicket: Hashable, Sendable {
    /// The component that made a request. Each requester numbers its own tickets and collects its
    /// own outcomes.
    package enum Requester: Hashable, Sendable {
        case admin, balancer, test
    }

    package var requester: Requester
    package var number: UInt64

    package init(_ requester: Requester, _ number: UInt64) {
        self.requester = requester
        self.number = number
    }
}

/// How a request to split a range or to transfer its leadership ended. The request has changed
/// nothing unless the outcome is `split`, `transferred` or `unknown`.
package enum RangeChangeOutcome: Equatable, Sendable {
    /// The range was split. The new range `upper` starts at `key`.
    case split(upper: RangeID, key: [UInt8])
    /// The requested node leads the range.
    case transferred
    /// This worker does not lead the range. `leader` is the best known address of the leader.
    case notLeader(leader: WorkerAddress?)
    /// The range's boundary version is not the expected one.
    case staleVersion(current: UInt64)
    /// The key is outside the range or at its boundary, or the store cannot be split.
    case invalidKey
    /// The range has no middle: it is empty, or all its data belongs to one key that cannot be
    /// divided.
    case singleKey
    /// Another change of the range is in progress, or the range is overloaded. Retry later.
    case busy
    /// The store already has `SplitLimits.rangesPerStoreMax` ranges.
    case tooManyRanges
    /// The target of a transfer is not a voter of the range.
    case notVoter
    /// The target of a transfer is drained, down or too far behind to take over.
    case nodeUnavailable
    /// Leadership changed or the request timed out. The change may still take effect.
    case unknown
}

/// The outcome of one request, with its ticket and range.
package struct RangeChangeResult: Equatable, Sendable {
    package let ticket: RangeChangeTicket
    package let range: RangeID
    package let outcome: RangeChangeOutcome
}
