import Base
import Policy

/// The replays of retained messages that are in progress on one worker, by session.
///
/// Owned by the worker. The state is not in `SessionColdState`, because every SUBSCRIBE needs it
/// briefly. Only a session with the flag `replays` has an entry. The entry outlives its replays
/// while a control packet is in progress, because a later filter may need its `live` versions.
struct ReplayTable {
    private struct Entry {
        /// All replays of the session, including those in the two lists below. Each is at its
        /// `slot`.
        private(set) var active: [ReplayTask] = []
        var probes: [ReplayProbe] = []
        /// Replays that wait until the client has consumed earlier messages.
        var waitingForClient: [ReplayTask] = []
        /// Replays that wait because pages in flight may fill the client's window.
        var waitingForPages: [ReplayTask] = []
        /// The most messages that the pages in flight can contain together.
        var requestedCount = 0
        /// The newest retained message of each topic that was delivered live meanwhile, by topic
        /// hash. Replays skip it and older ones. Beyond `WorkerLimits.liveRetainedVersionsMax`, it
        /// grows only while a page is in flight, which could bring an older message.
        var live: [UInt64: LiveRetainedVersion] = [:]

        mutating func add(_ task: ReplayTask) {
            task.slot = Int32(active.count)
            active.append(task)
        }

        /// Takes constant time, because one SUBSCRIBE may start a thousand replays.
        mutating func remove(_ task: ReplayTask) {
            let slot = Int(task.slot)
            guard slot < active.count, active[slot] === task else { return }
            let last = active.removeLast()
            guard last !== task else { return }
            last.slot = task.slot
            active[slot] = last
        }
    }

    /// By session generation.
    private var entries: [UInt32: Entry] = [:]
    /// The sessions whose `UnfinishedReplay`s must be written at the end of the turn.
    private var changed: [SessionRef] = []
    private var changedSet: Set<SessionRef> = []

    // MARK: Start and end

    mutating func start(_ task: ReplayTask, _ session: SessionHandle) {
        session.pointee.flags.insert(.replays)
        entries[session.pointee.generation, default: Entry()].add(task)
    }

    mutating func finish(_ task: ReplayTask, _ session: SessionHandle) {
        if task.isKept { recordChange(of: task.session) }
        guard var entry = entries.removeValue(forKey: session.pointee.generation) else { return }
        entry.remove(task)
        keepIfNeeded(entry, session)
    }

    /// Cancels and returns the replays of `filters`. Returns nil if the session has no entry.
    mutating func cancel(_ filters: Set<[UInt8]>, _ session: SessionHandle) -> [ReplayTask]? {
        guard session.pointee.flags.contains(.replays),
            var entry = entries.removeValue(forKey: session.pointee.generation)
        else { return nil }
        let cancelled = entry.active.filter { filters.contains($0.filter) }
        for task in cancelled {
            task.isCancelled = true
            if task.isKept { recordChange(of: task.session) }
            entry.requestedCount -= task.asked
            entry.remove(task)
        }
        entry.waitingForClient.removeAll(where: \.isCancelled)
        entry.waitingForPages.removeAll(where: \.isCancelled)
        keepIfNeeded(entry, session)
        return cancelled
    }

    /// Removes the session's entry if it has no replay. Called when a control packet has finished.
    mutating func releaseIfIdle(_ session: SessionHandle) {
        guard session.pointee.flags.contains(.replays),
            let entry = entries.removeValue(forKey: session.pointee.generation)
        else { return }
        keepIfNeeded(entry, session)
    }

    /// Removes the entry of a session that is closing.
    mutating func remove(_ session: SessionHandle) {
        guard session.pointee.flags.contains(.replays) else { return }
        session.pointee.flags.remove(.replays)
        entries[session.pointee.generation] = nil
    }

    private mutating func keepIfNeeded(_ entry: Entry, _ session: SessionHandle) {
        if entry.active.isEmpty, entry.probes.isEmpty, !session.pointee.pause.isFor(.busy) {
            session.pointee.flags.remove(.replays)
        } else {
            entries[session.pointee.generation] = entry
        }
    }

    // MARK: Probes

    mutating func start(_ probe: ReplayProbe, _ session: SessionHandle) {
        session.pointee.flags.insert(.replays)
        entries[session.pointee.generation, default: Entry()].probes.append(probe)
    }

    /// Returns false if the probe has been taken.
    mutating func finish(_ probe: ReplayProbe, _ session: SessionHandle) -> Bool {
        let generation = session.pointee.generation
        guard let index = entries[generation]?.probes.firstIndex(where: { $0 === probe }) else {
            return false
        }
        entries[generation]?.probes.remove(at: index)
        return true
    }

    mutating func takeProbes(_ session: SessionHandle) -> [ReplayProbe] {
        guard session.pointee.flags.contains(.replays) else { return [] }
        defer { entries[session.pointee.generation]?.probes = [] }
        return entries[session.pointee.generation]?.probes ?? []
    }

    // MARK: Persistent sessions

    func active(_ session: SessionHandle) -> [ReplayTask] {
        entries[session.pointee.generation]?.active ?? []
    }

    var hasChanges: Bool { !changed.isEmpty }

    func hasChange(of session: SessionRef) -> Bool { hasChanges && changedSet.contains(session) }

    mutating func recordChange(of session: SessionRef) {
        if changedSet.insert(session).inserted { changed.append(session) }
    }

    mutating func takeChanges() -> [SessionRef] {
        changedSet = []
        return exchange(&changed, with: [])
    }

    // MARK: Flow control

    /// Returns the most messages that the session's pages in flight can contain.
    func requestedCount(_ session: SessionHandle) -> Int {
        entries[session.pointee.generation]?.requestedCount ?? 0
    }

    mutating func beginPage(of task: ReplayTask, messagesMax: Int) {
        task.asked = messagesMax
        entries[task.session.generation]?.requestedCount += messagesMax
    }

    mutating func endPage(of task: ReplayTask) {
        entries[task.session.generation]?.requestedCount -= task.asked
        task.asked = 0
    }

    mutating func waitForPages(_ task: ReplayTask) {
        entries[task.session.generation]?.waitingForPages.append(task)
    }

    func hasWaitingForPages(_ session: SessionHandle) -> Bool {
        entries[session.pointee.generation]?.waitingForPages.isEmpty == false
    }

    /// `hasWaitingForPages` must be true.
    mutating func nextWaitingForPages(_ session: SessionHandle) -> ReplayTask? {
        entries[session.pointee.generation]?.waitingForPages.removeFirst()
    }

    mutating func waitForClient(_ task: ReplayTask) {
        entries[task.session.generation]?.waitingForClient.append(task)
    }

    @inline(__always)
    func hasWaitingForClient(_ session: SessionHandle) -> Bool {
        session.pointee.flags.contains(.replays)
            && entries[session.pointee.generation]?.waitingForClient.isEmpty == false
    }

    mutating func takeWaitingForClient(_ session: SessionHandle) -> [ReplayTask] {
        defer { entries[session.pointee.generation]?.waitingForClient = [] }
        return entries[session.pointee.generation]?.waitingForClient ?? []
    }

    // MARK: Live copies

    /// Records that a retained message was delivered live while the client was subscribing.
    mutating func recordLive(
        _ note: LiveRetainedVersion, topicHash: UInt64, _ session: SessionHandle
    ) {
        session.pointee.flags.insert(.replays)
        let generation = session.pointee.generation
        if let known = entries[generation]?.live[topicHash] {
            if (known.version, known.qos) >= (note.version, note.qos) { return }
        } else if entries[generation]?.live.count ?? 0 >= WorkerLimits.liveRetainedVersionsMax,
            requestedCount(session) == 0
        {
            return
        }
        entries[generation, default: Entry()].live[topicHash] = note
    }

    /// The hash is computed only if the session has any live copies, which is rare.
    func liveCopy(
        topicHash: @autoclosure () -> UInt64, _ session: SessionHandle
    ) -> LiveRetainedVersion? {
        guard let live = entries[session.pointee.generation]?.live, !live.isEmpty else {
            return nil
        }
        return live[topicHash()]
    }
}
