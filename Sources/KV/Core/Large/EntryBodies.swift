import Base
import Raft

/// The bytes for which the stubs in a group's log stand. Each body is in memory, on disk, or both.
///
/// Owned by a `RangeGroup`. `LargeMemory` bounds those in memory, and the size of the log bounds
/// the others. Invariants: every stub in the log has a body. A body that is being written is in
/// memory and has no place, so nobody is given a place that the write makes obsolete.
struct EntryBodies {
    struct Body {
        let id: EntryID
        let stub: EntryStub
        var record: LargeRecord?
        /// Nil until the last write of the body has completed.
        var place: LogPlace?
        /// The token of the last batch that writes the body, and the tick at which that completed.
        var token: UInt64 = 0
        var writtenAt = 0
    }

    private var bodies: [UInt64: Body] = [:]
    /// The indexes of the bodies that are in memory.
    private var resident: [UInt64] = []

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
        guard let body = self[id], let record = body.record else {
            invariantFailed("\(range) has no body in memory for \(id)")
        }
        bodies[id.index]?.token = batch.token
        bodies[id.index]?.place = nil
        batch.append(LogBatch.LargeEntry(range: range, id: id, stub: body.stub, record: record))
    }

    /// Makes the bodies in memory count as just written. Returns the first one that is not.
    mutating func renew(tick: Int) -> Body? {
        for index in resident { bodies[index]?.writtenAt = tick }
        return bodies.values.filter { $0.record == nil }.min { $0.id.index < $1.id.index }
    }

    mutating func recordWritten(_ entry: LogBatch.LargeEntry, token: UInt64, tick: Int) {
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
