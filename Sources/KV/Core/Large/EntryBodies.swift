import Base
import Raft

/// The bytes for which the stubs in a group's log stand. Each body is in memory, on disk, or both.
///
/// Owned by a `RangeGroup`. `LargeMemory` bounds those in memory, and the size of the log bounds
/// the others. Invariant: every stub in the log has a body.
struct EntryBodies {
    struct Body {
        let id: EntryID
        let stub: EntryStub
        var record: LargeRecord?
        /// Nil until the body is written.
        var place: LogPlace?
        /// The token of the last batch that writes the body, and the tick at which that completed.
        var token: UInt64 = 0
        var writtenAt = 0
    }

    private var bodies: [UInt64: Body] = [:]
    /// The indexes of the bodies that are in memory.
    private var resident: [UInt64] = []
    /// The bodies that are being copied to the end of the log. Their places are about to change.
    private(set) var movingCount = 0

    var isEmpty: Bool { bodies.isEmpty }
    var hasResident: Bool { !resident.isEmpty }
    var firstIndex: UInt64? { bodies.keys.min() }

    func byteCount(after index: UInt64) -> Int {
        bodies.reduce(0) { $0 + ($1.key > index ? $1.value.stub.entryBytes : 0) }
    }

    subscript(id: EntryID) -> Body? { bodies[id.index].flatMap { $0.id == id ? $0 : nil } }

    mutating func insert(_ body: Body) {
        bodies[body.id.index] = body
        resident.removeAll { $0 == body.id.index }
        if body.record != nil { resident.append(body.id.index) }
    }

    /// Adds the entry of a stub to a batch.
    mutating func write(_ id: EntryID, of range: RangeID, into batch: LogBatch) {
        guard let body = self[id] else { invariantFailed("\(range) has no body for \(id)") }
        bodies[id.index]?.token = batch.token
        if body.place != nil { movingCount += 1 }
        batch.append(
            LogBatch.LargeEntry(
                range: range, id: id, stub: body.stub, record: body.record, source: body.place))
    }

    mutating func recordWritten(_ entry: LogBatch.LargeEntry, token: UInt64, tick: Int) {
        if entry.source != nil { movingCount = max(movingCount - 1, 0) }
        guard self[entry.id]?.token == token else { return }
        bodies[entry.id.index]?.place = entry.place
        bodies[entry.id.index]?.writtenAt = tick
    }

    /// Releases the memory of those bodies on disk for which `isUnneeded` holds.
    mutating func release(where isUnneeded: (Body) -> Bool) {
        var kept: [UInt64] = []
        for index in resident {
            guard let body = bodies[index] else { continue }
            if body.place != nil, isUnneeded(body) {
                bodies[index]?.record = nil
            } else {
                kept.append(index)
            }
        }
        resident = kept
    }

    /// Drops the bodies of entries that have left the log.
    mutating func keep(where isInLog: (EntryID) -> Bool) {
        bodies = bodies.filter { isInLog($0.value.id) }
        resident.removeAll { [bodies] in bodies[$0] == nil }
    }
}
