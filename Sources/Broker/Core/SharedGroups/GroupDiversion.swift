import Base
import Inbox
import KV

/// The publishers of one worker that may still have messages in the queue of one `$share` group.
///
/// Their later messages must go through that queue too: sent directly, they would overtake. The
/// publishers are collected in rounds, and a round is forgotten when the queue has delivered
/// everything that it held after the round's last insert.
///
/// ```
///  current ──beginQuery──> closed ──no insert open, answer──> has a target ──answer──> forgotten
/// ```
/// Publishers are kept as bits by their hash. Two that share a bit only cost a detour.
final class GroupDiversion {
    /// The publishers whose messages were stored between two queries.
    final class Round {
        fileprivate var publishers = [UInt64](repeating: 0, count: 16)
        /// Inserts without an answer.
        var openInserts = 0
        /// The queue's newest sequence after the last of those inserts.
        fileprivate var target: UInt64?

        fileprivate func contains(_ publisher: UInt64) -> Bool {
            publishers[Int(publisher >> 6 & 15)] & 1 << (publisher & 63) != 0
        }
    }

    let key: UInt64
    let name: SessionName
    var timer = TimerID.none
    private(set) var isQueryOpen = false
    /// Time between an answer and the next query. It doubles while no round ends.
    var interval = WorkerLimits.progressInterval
    /// The group had a member that could be served directly when the diversion began.
    var isUrgent = false
    private var current: Round?
    private var closed: Round?
    /// `closed` had no open insert when the open query was sent.
    private var isSettled = false

    init(key: UInt64, name: SessionName) {
        self.key = key
        self.name = name
    }

    var isEmpty: Bool { current == nil && closed == nil }

    func contains(_ publisher: UInt64) -> Bool {
        current?.contains(publisher) == true || closed?.contains(publisher) == true
    }

    /// A message of the publisher goes into the queue. The caller counts its insert in the round.
    func add(_ publisher: UInt64) -> Round {
        let round = current ?? Round()
        current = round
        round.publishers[Int(publisher >> 6 & 15)] |= 1 << (publisher & 63)
        return round
    }

    func beginQuery() {
        if closed == nil { (closed, current) = (current, nil) }
        isSettled = closed?.openInserts == 0
        isQueryOpen = true
    }

    /// Takes the answer, if there is one. Returns whether a round has ended.
    func endQuery(_ progress: QueueProgress?) -> Bool {
        isQueryOpen = false
        guard let progress, let round = closed, isSettled else { return false }
        let target = round.target ?? progress.newestSequence
        round.target = target
        if progress.oldestSequence > target { closed = nil }
        return closed == nil
    }
}
