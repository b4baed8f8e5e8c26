import Base

/// Deduplicates live messages against retained messages that were recently replayed to this
/// worker's sessions on SUBSCRIBE.
///
/// A client that subscribes while a message is being retained may get it twice: once as a retained
/// message and once live. The second copy is dropped if the first had at least the same QoS and no
/// older message of the topic was sent between them. `ReplayTable` covers the case where the live
/// copy comes first, while the client's SUBSCRIBE is in progress. An older live message is skipped
/// if it precedes the `SubscriptionStart`.
///
/// ```
///   route active ---- message committed ---- message matched ----> live copy
///              \---------------- replay requested --------------> retained copy
/// ```
/// Entries are kept in two generations, each limited in age and size. A message whose entry has
/// been evicted may be delivered twice.
package struct ReplayedVersions: ~Copyable {
    /// How long after its commit a message may still be in flight to subscribers.
    package static let spanSeconds = 10
    private static let span = Duration.seconds(spanSeconds)

    private let generationMax: Int
    private var young = ReplayGeneration()
    private var old = ReplayGeneration()
    private var youngSince = Instant.zero

    package init(generationMax: Int) { self.generationMax = generationMax }

    package var isEmpty: Bool { young.isEmpty && old.isEmpty }

    /// Records that a session was sent a retained message. `key` identifies the session and topic.
    package mutating func note(
        _ key: UInt64, version: UInt64, qos: UInt8, start: SubscriptionStart = .unknown,
        now: Instant
    ) {
        forget(now)
        if young.count >= generationMax { turn(at: now) }
        if isEmpty { youngSince = now }
        if let known = young.find(key) ?? old.find(key),
            (known.version, known.qos) >= (version, qos)
        {
            return
        }
        young.remove(key)
        young.add(ReplayGeneration.Note(key: key, version: version, start: start, qos: qos))
    }

    /// If a newer message than `version` was recorded, returns the start of its subscription.
    package func newer(than version: UInt64, _ key: UInt64) -> SubscriptionStart? {
        guard let known = young.find(key) ?? old.find(key), known.version > version else {
            return nil
        }
        return known.start
    }

    /// Called for a live message that is owed to the session. Returns whether the session has
    /// already received it. One that is older than the replayed one clears the entry. The newer
    /// message is then delivered live as well, so the client ends up with the latest value.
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

    /// Removes the entry for a message that the session did not receive after all.
    package mutating func forget(_ key: UInt64) {
        young.remove(key)
        old.remove(key)
    }

    private mutating func forget(_ now: Instant) {
        if !isEmpty, youngSince + Self.span <= now { turn(at: now) }
    }

    private mutating func turn(at now: Instant) {
        swap(&young, &old)
        young = ReplayGeneration()
        // After a long idle period, both generations have expired.
        if youngSince + Self.span + Self.span <= now { old = ReplayGeneration() }
        youngSince = now
    }
}

/// One generation: the newest version for each session and topic. The keys are already keyed
/// hashes.
private struct ReplayGeneration: ~Copyable {
    struct Note {
        var key: UInt64
        var version: UInt64
        var start: SubscriptionStart
        var qos: UInt8
    }

    /// Maps keys to 1-based indices in `notes`. Removing a key leaves its element in `notes`,
    /// unreachable.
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

    /// Adds an entry. Its key must not be present.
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
