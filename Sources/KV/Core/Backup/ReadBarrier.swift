import Base

/// The progress of finding a log index that includes every write that a range has acknowledged.
///
/// The caller keeps this value and passes it back to `RangeHost.advance`, so an abandoned barrier
/// leaves nothing behind on the host.
package struct ReadBarrier: Equatable, Sendable, WireRecord {
    /// The result of one step.
    package enum Step: Equatable, Sendable {
        /// Start again without a barrier, at the given worker if there is one.
        case notLeader(WorkerAddress?)
        /// The key is inside a range, and not its first key.
        case notBoundary
        case advanced(ReadBarrier)
    }

    package private(set) var range: RangeID
    /// The replica's serial number and term. The read request is void if either has changed.
    private(set) var replica: UInt32
    private(set) var term: UInt64
    /// The number of the read-index request.
    private(set) var request: UInt64
    /// Set once a quorum has confirmed the leader.
    package internal(set) var index: UInt64?

    package static var blank: Self { Self(range: .blank, replica: 0, term: 0, request: 0) }

    /// Layout: range id | replica u32 | term u64 | request u64 | index + 1 u64 (0: none).
    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&replica)
        wire.field(&term)
        wire.field(&request)
        var next: UInt64 = index.map { $0 + 1 } ?? 0
        wire.field(&next)
        index = next == 0 ? nil : next - 1
    }
}
