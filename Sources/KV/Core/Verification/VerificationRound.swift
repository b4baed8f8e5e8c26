import Base

/// A verification in progress on the leader: collects the replicas' responses until all have
/// arrived or the time is up. Bounded by the range's members.
struct VerificationRound {
    let id: VerificationID
    let startedAt: WallTime
    /// The leader's term. The round ends without a report if that changes.
    let term: UInt64
    private let began: Instant
    /// When to stop waiting. There is no limit while the leader computes its own checksum.
    private(set) var deadline: Instant
    private(set) var logIndex: UInt64 = 0
    /// The responses by replica ID.
    private var responses: [UInt64: (sender: WorkerAddress, result: ChecksumResult)] = [:]

    init(_ id: VerificationID, term: UInt64, now: Instant, wallTime: WallTime) {
        self.id = id
        self.term = term
        startedAt = wallTime
        began = now
        deadline = now + VerificationLimits.responseTime
    }

    mutating func recordApplied(at index: UInt64) {
        logIndex = index
        deadline = .distantFuture
    }

    mutating func record(_ result: ChecksumResult, of replica: UInt64, from sender: WorkerAddress) {
        responses[replica] = (sender, result)
    }

    /// Starts the time limit for the other replicas, which may have slower disks.
    mutating func recordOwnResponse(at now: Instant) {
        deadline = now + (now - began) * 2 + VerificationLimits.responseTime
    }

    /// Whether every member has responded, apart from those on nodes that are down.
    func hasAllResponses(of members: GroupMembers, isDown: (NodeID) -> Bool) -> Bool {
        members.nodes.allSatisfy { responses[$0.replica.rawValue] != nil || isDown($0.node) }
    }

    /// The workers that have responded.
    var senders: [WorkerAddress] { responses.sorted { $0.key < $1.key }.map(\.value.sender) }

    func replicas(of members: GroupMembers) -> [VerificationReport.Replica] {
        members.nodes.map { replica, node in
            VerificationReport.Replica(
                node: node, id: replica.rawValue,
                isVoter: members.configuration.voters.contains(replica),
                result: responses[replica.rawValue]?.result ?? .unavailable)
        }
    }
}
