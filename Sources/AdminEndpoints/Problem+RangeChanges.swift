import Admin
import Base
import KV
import NodeAPI

/// Errors of splits and leadership transfers.
extension Problem {
    /// The error for an outcome, or nil if the change was made.
    init?(_ outcome: RangeChangeOutcome, of range: AdminRange) {
        let name = "range " + RangeNotation.text(of: range.id)
        switch outcome {
        case .split, .transferred: return nil
        case .notLeader:
            self =
                Problem(.serviceUnavailable, "noLeader", "\(name) has no leader; retry later")
                .retryAfterOneSecond
        case .staleVersion(let current):
            self.init(
                .conflict, "staleVersion",
                "the boundaries of \(name) have changed, and its boundary version is \(current); "
                    + "list the ranges again")
        case .invalidKey:
            let start = RangeNotation.text(of: range.bounds.start)
            let end = range.bounds.end.map { " and before '\(RangeNotation.text(of: $0))'" } ?? ""
            self.init(
                .unprocessableContent, "keyInvalid",
                "the key is at a boundary of \(name) or outside it; use a key after '\(start)'"
                    + end)
        case .singleKey:
            self.init(
                .conflict, "singleKey",
                "\(name) has no middle, because it is empty or all its data belongs to one key; "
                    + "name the key at which to split")
        case .busy:
            self =
                Problem(
                    .conflict, "changeInProgress",
                    "another change of \(name) is in progress, or it is overloaded; retry later"
                ).retryAfterOneSecond
        case .tooManyRanges:
            self.init(
                .conflict, "tooManyRanges",
                "the store \(range.id.store) has the maximum of \(SplitLimits.rangesPerStoreMax) "
                    + "ranges")
        case .notVoter:
            let voters = range.voters.map { "\($0.rawValue)" }.joined(separator: ", ")
            self.init(
                .conflict, "notVoter", "the node is not a voter of \(name); use one of \(voters)")
        case .nodeUnavailable:
            self.init(
                .conflict, "nodeUnavailable",
                "the node cannot lead \(name), because it is down, drained, unfit or too far behind"
            )
        case .unknown:
            self.init(
                .gatewayTimeout, "unknown",
                "the leader of \(name) changed or did not respond; the change may still take "
                    + "effect, so list the ranges before you retry")
        }
    }
}
