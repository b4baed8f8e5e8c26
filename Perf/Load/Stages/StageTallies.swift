/// What the groups of a scenario have done on one loop, by stage.
///
/// An event counts in the stage in which it happens, so a stage's rates are real throughput. A time
/// belongs to the stage in which its message was due or its CONNECT was sent. The backlog of an
/// outage therefore does not spoil the latency of the next stage.
///
/// Owned by a `LoadWorker`. Bounded by stages times groups; a stage takes memory once it has begun.
package struct StageTallies {
    /// By stage, then by group.
    package private(set) var tallies: [[GroupTally]]
    /// The stages that have begun, with ascending starts in nanoseconds.
    private var begun: [(stage: Int, start: UInt64)] = []
    private var current = 0
    private var currentStart: UInt64 = 0

    package init(stages: Int = 0, groups: Int = 0) {
        tallies = Array(repeating: Array(repeating: .empty, count: groups), count: stages)
    }

    package mutating func begin(_ stage: Int, at start: UInt64) {
        begun.append((stage, start))
        (current, currentStart) = (stage, start)
    }

    @inline(__always)
    private func stage(at time: UInt64) -> Int {
        time >= currentStart ? current : begun.last { $0.start <= time }?.stage ?? 0
    }

    package mutating func count(_ count: GroupTally.Count, of group: Int) {
        if count.isByStage { tallies[current][group][count] += 1 }
    }

    @inline(__always)
    package mutating func countSent(_ messages: Int, by group: Int) {
        tallies[current][group].sent += messages
    }

    @inline(__always)
    package mutating func recordDelivery(to group: Int, due: UInt64, now: UInt64) {
        tallies[current][group].received += 1
        tallies[stage(at: due)][group].latency.record(now - min(now, due))
    }

    @inline(__always)
    package mutating func recordAcknowledgement(to group: Int, due: UInt64, now: UInt64) {
        tallies[current][group].acknowledged += 1
        tallies[stage(at: due)][group].acknowledgement.record(now - min(now, due))
    }

    @inline(__always)
    package mutating func recordLateness(of group: Int, due: UInt64, now: UInt64) {
        tallies[stage(at: due)][group].lateness.record(now - min(now, due))
    }

    package mutating func recordConnack(to group: Int, sent: UInt64, now: UInt64) {
        tallies[stage(at: sent)][group].connack.record(now - min(now, sent))
    }
}
