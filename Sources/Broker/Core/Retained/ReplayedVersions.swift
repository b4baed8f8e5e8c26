import Base

/// Retained messages that sessions of this worker have just been sent because they subscribed.
///
/// Who subscribes while a message is being retained may find it among the retained ones and get it
/// as it is published, too. The first copy counts, if it came with no lower QoS than the second and
/// nothing older of its topic came between them. What came live first is noted in `SessionReplays`,
/// for as long as the client subscribes.
///
/// ```
///  route in force ---- message committed ---- its match ----> live copy
///              \---------------- replay asked -----------> retained copy
/// ```
/// Two generations, each for a while or up to a number of entries; what is forgotten may come
/// twice.
package struct ReplayedVersions: ~Copyable {
    /// How long after its commit a message may still be on its way to those who subscribe.
    package static let spanSeconds = 10
    private static let span = Duration.seconds(spanSeconds)

    private let generationMax: Int
    private var young = ReplayNotes()
    private var old = ReplayNotes()
    private var youngSince = Instant.zero

    package init(generationMax: Int) { self.generationMax = generationMax }

    package var isEmpty: Bool { young.isEmpty && old.isEmpty }

    /// A session has had a retained message; `key` stands for session and topic.
    package mutating func note(_ key: UInt64, version: UInt64, qos: UInt8, now: Instant) {
        forget(now)
        if young.count >= generationMax { turn(at: now) }
        if isEmpty { youngSince = now }
        if let known = young.find(key) ?? old.find(key),
            (known.version, known.qos) >= (version, qos)
        {
            return
        }
        young.remove(key)
        young.add(ReplayNotes.Note(key: key, version: version, qos: qos))
    }

    /// A message comes live; returns whether the session has had it. An older message of the topic
    /// goes out, and makes the newer one come live as well: what comes last is what holds.
    package mutating func recordLive(
        _ key: UInt64, version: UInt64, qos: UInt8, now: Instant
    ) -> Bool {
        forget(now)
        guard let known = young.find(key) ?? old.find(key) else { return false }
        if version < known.version {
            young.remove(key)
            old.remove(key)
        }
        return version == known.version && qos <= known.qos
    }

    /// A session has not had a message after all.
    package mutating func forget(_ key: UInt64) {
        young.remove(key)
        old.remove(key)
    }

    private mutating func forget(_ now: Instant) {
        if !isEmpty, youngSince + Self.span <= now { turn(at: now) }
    }

    private mutating func turn(at now: Instant) {
        swap(&young, &old)
        young = ReplayNotes()
        // After a long silence neither is of use.
        if youngSince + Self.span + Self.span <= now { old = ReplayNotes() }
        youngSince = now
    }
}

/// One generation: the newest version of each session and topic. Keys are keyed hashes already.
private struct ReplayNotes: ~Copyable {
    struct Note {
        var key: UInt64
        var version: UInt64
        var qos: UInt8
    }

    /// To places in `notes`, from 1. What was removed leaves its note behind, unreachable.
    private var positions = HandleTable()
    private var notes: [Note] = []

    var isEmpty: Bool { positions.count == 0 }
    var count: Int { notes.count }

    private func position(_ key: UInt64) -> UInt32 {
        let tag = UInt32(truncatingIfNeeded: key)
        var position = Int(tag)
        while true {
            let slot = positions.candidate(tag, &position)
            if slot == 0 || notes[Int(slot) - 1].key == key { return slot }
        }
    }

    func find(_ key: UInt64) -> Note? {
        if isEmpty { return nil }
        let position = position(key)
        return position == 0 ? nil : notes[Int(position) - 1]
    }

    /// Adds a note whose key has none.
    mutating func add(_ note: Note) {
        notes.append(note)
        positions.insert(UInt32(truncatingIfNeeded: note.key), UInt32(notes.count))
    }

    mutating func remove(_ key: UInt64) {
        if isEmpty { return }
        let position = position(key)
        if position != 0 { positions.remove(UInt32(truncatingIfNeeded: key), position) }
    }
}
