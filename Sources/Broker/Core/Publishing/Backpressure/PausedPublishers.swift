import Base
import Inbox
import KV
import Policy

/// The publishers of one worker that are not read because of backpressure, and the rules for
/// reading from them again.
///
/// Owned by one worker. A connection has at most one entry in each list.
struct PausedPublishers {
    /// What to do about a subscriber that is paused at its window of publishes.
    enum Step {
        case wait
        /// Read beyond the window, to reach the acknowledgements that the client has sent.
        case readAhead
        /// Query whether the client's stored queue is congested.
        case queryQueue
    }

    /// An inbox range with too many pending commands, and the publishers that it has paused.
    private struct CongestedRange {
        let range: RangeID
        let key: [UInt8]
        var publishers: [SessionRef]
    }

    /// Subscribers that have too many unacknowledged publishes of their own. The timer `readAhead`
    /// is set while there are any.
    private var subscribers: [SessionRef] = []
    private var subscriberSet: Set<SessionRef> = []
    private var congestedRanges: [CongestedRange] = []
    /// The publishers in a `DiversionPause`, by the key of the diversion.
    private var diverted: [UInt64: [SessionRef]] = [:]

    // MARK: Subscribers at their window

    /// Records a client that was paused at its window, unless it receives no messages.
    mutating func add(_ session: SessionHandle, _ timers: inout TimerWheel, now: Instant) {
        guard session.pointee.windows.isStored || session.pointee.filters.count > 0,
            subscriberSet.insert(session.ref).inserted
        else { return }
        if subscribers.isEmpty { Self.armTimer(&timers, now: now) }
        subscribers.append(session.ref)
    }

    /// Returns the paused subscribers. The caller passes those that stay paused to `keep`.
    func timerFired() -> [SessionRef] { subscribers }

    mutating func keep(_ paused: [SessionRef], _ timers: inout TimerWheel, now: Instant) {
        subscribers = paused
        subscriberSet = Set(paused)
        if !paused.isEmpty { Self.armTimer(&timers, now: now) }
    }

    /// A client is read again if its own queue may be delaying other publishers. Any other client
    /// stays paused, because its further publishes would only overload their subscribers.
    ///
    /// Publishers can still be waiting for a persistent session's queue after it is no longer
    /// congested, so such a client is always resumed after half of the slow-consumer timeout.
    static func step(for session: SessionHandle, timeoutSeconds: Int, now: Instant) -> Step {
        let waited = now - session.pointee.lastReceived
        if session.pointee.windows.openCount == 0 || waited < WorkerLimits.readAheadAfter {
            return .wait
        }
        if session.pointee.flags.contains(.delaysPublishers) || session.pointee.cold?.share != nil {
            return .readAhead
        }
        guard session.pointee.windows.isStored else { return .wait }
        return waited >= .milliseconds(timeoutSeconds * 500) ? .readAhead : .queryQueue
    }

    private static func armTimer(_ timers: inout TimerWheel, now: Instant) {
        _ = timers.schedule(
            at: now + WorkerLimits.readAheadAfter, token: 0, kind: TimerKind.readAhead.rawValue)
    }

    // MARK: Congested ranges

    var waitForRanges: Bool { !congestedRanges.isEmpty }

    /// Records a publisher that waits until the range of `batch` has room for more commands.
    mutating func add(_ publisher: SessionRef, waitingFor batch: InsertBatches.Batch) {
        if let known = congestedRanges.firstIndex(where: { $0.range == batch.range }) {
            return congestedRanges[known].publishers.append(publisher)
        }
        let key = InboxKeys.bucketStart(batch.bucket)
        congestedRanges.append(
            CongestedRange(range: batch.range, key: key, publishers: [publisher]))
    }

    func hasRangeWithRoom(in client: RangeClient) -> Bool {
        congestedRanges.contains { client.hasRoom(.inbox, key: $0.key) }
    }

    /// For each range that has room again, removes the longest-waiting publishers and passes them
    /// to `resume`.
    mutating func removeWithRoom(in client: RangeClient, resume: (SessionRef) -> Void) {
        for index in congestedRanges.indices
        where client.hasRoom(.inbox, key: congestedRanges[index].key) {
            let first = congestedRanges[index].publishers.prefix(WorkerLimits.resumedPerTurn)
            for publisher in first { resume(publisher) }
            congestedRanges[index].publishers.removeFirst(first.count)
        }
        congestedRanges.removeAll { $0.publishers.isEmpty }
    }

    // MARK: Diversions

    func wait(for diversion: GroupDiversion) -> Bool { diverted[diversion.key] != nil }

    mutating func add(_ publisher: SessionRef, waitingFor diversion: GroupDiversion) {
        diverted[diversion.key, default: []].append(publisher)
    }

    mutating func remove(waitingFor diversion: GroupDiversion) -> [SessionRef] {
        diverted.removeValue(forKey: diversion.key) ?? []
    }

    // MARK: Checks

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedForRanges: [SessionRef] {
        congestedRanges.flatMap(\.publishers) + diverted.values.joined()
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(subscribers.count, "subscribers that are paused at their window")
    }
}
