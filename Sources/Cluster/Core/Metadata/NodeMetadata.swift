import Base

/// One entry of the metadata that a node publishes about itself, such as its client address, its
/// version or its load.
package struct MetadataEntry: Equatable, Sendable {
    package var name: String
    /// The value, or nil for a tombstone (a deleted entry).
    package var value: [UInt8]?
    /// When the node made this change. The stamp increases with every change to any of the node's
    /// entries.
    package var stamp: HybridStamp
    /// The stamp of the node's previous change. A receiver that has not seen that stamp knows that
    /// it missed an update.
    package var previous: HybridStamp

    package init(
        name: String, value: [UInt8]?, stamp: HybridStamp, previous: HybridStamp = .none
    ) {
        self.name = name
        self.value = value
        self.stamp = stamp
        self.previous = previous
    }

    var byteCount: Int { name.utf8.count + (value?.count ?? 0) }

    /// Whether name and value are within the limits.
    var isWithinLimits: Bool {
        !name.isEmpty && name.utf8.count <= MembershipLimits.metadataNameBytesMax
            && (value?.count ?? 0) <= MembershipLimits.metadataValueBytesMax
    }
}

/// A node's metadata as sent in a state exchange: either the entries after some stamp, or all
/// entries.
package struct MetadataDelta: Equatable, Sendable {
    /// If true, this is a full snapshot: entries that are not listed do not exist.
    package var isWhole = false
    /// After merging this delta, the receiver has every change up to this stamp.
    package var complete = HybridStamp.none
    /// Tombstones up to this stamp have been discarded and appear in no delta.
    package var cut = HybridStamp.none
    package var metadata: [MetadataEntry] = []

    package init() {}
}

/// The metadata that one node publishes about itself, as known locally. For each name, the last
/// write wins.
///
/// ```
///   changes by the node:   1 a=x   2 b=y   3 a deleted   4 c=z
///   entries here:                  2 b=y   3 a deleted   4 c=z      complete 4, cut 0
/// ```
/// Only the owning node changes its entries, so their stamps are totally ordered. A change that
/// arrives out of order by gossip is applied immediately, but `complete` stays before the gap until
/// the next state exchange fills it. History is bounded: only the last few tombstones are kept, and
/// a peer that is behind `cut` gets a full snapshot. A new node epoch starts with no entries.
package struct NodeMetadata: Equatable, Sendable {
    package private(set) var epoch: LivenessEpoch
    /// The entries in ascending stamp order. Each name appears once.
    package private(set) var metadata: [MetadataEntry] = []
    /// No change up to this stamp is missing.
    package private(set) var complete = HybridStamp.none
    /// Tombstones up to this stamp have been discarded.
    package private(set) var cut = HybridStamp.none

    package init(epoch: LivenessEpoch) { self.epoch = epoch }

    /// Keeps the local node's own entries under a later epoch.
    mutating func move(to later: LivenessEpoch) { epoch = later }

    package var present: [MetadataEntry] { metadata.filter { $0.value != nil } }

    /// Sets one of the local node's own entries, or deletes it if `value` is nil. Returns the
    /// change, or nil if the value is unchanged or a limit would be exceeded.
    package mutating func set(
        _ name: String, _ value: [UInt8]?, stamp: () -> HybridStamp
    ) -> MetadataEntry? {
        let known = metadata.first { $0.name == name }
        guard known?.value != value else { return nil }
        var metadataEntry = MetadataEntry(name: name, value: value, stamp: .none)
        guard metadataEntry.isWithinLimits, hasRoom(for: metadataEntry, times: 1) else {
            return nil
        }
        metadataEntry.stamp = stamp()
        metadataEntry.previous = complete
        insert(metadataEntry)
        complete = metadataEntry.stamp
        return metadataEntry
    }

    /// Applies a change received by gossip. Returns false if it is not new.
    package mutating func hear(_ metadataEntry: MetadataEntry, epoch: LivenessEpoch) -> Bool {
        guard begin(epoch), put(metadataEntry) else { return false }
        if metadataEntry.previous <= complete { complete = max(complete, metadataEntry.stamp) }
        return true
    }

    /// Returns the delta for a peer that has all changes up to `stamp` in `epoch`.
    package func page(since stamp: HybridStamp, epoch: LivenessEpoch) -> MetadataDelta {
        var page = MetadataDelta()
        page.isWhole = epoch != self.epoch || stamp < cut
        page.complete = complete
        page.cut = cut
        page.metadata = page.isWhole ? metadata : metadata.filter { $0.stamp > stamp }
        return page
    }

    /// Merges a delta from a state exchange. Returns false if it contains nothing new.
    package mutating func merge(_ page: MetadataDelta, epoch: LivenessEpoch) -> Bool {
        guard begin(epoch) else { return false }
        var isNew = false
        if page.isWhole {
            let count = metadata.count
            metadata.removeAll { metadataEntry in
                metadataEntry.stamp <= page.complete
                    && !page.metadata.contains { $0.name == metadataEntry.name }
            }
            isNew = metadata.count != count
            cut = max(cut, page.cut)
        }
        for metadataEntry in page.metadata where put(metadataEntry) { isNew = true }
        complete = max(complete, page.complete)
        return isNew
    }

    /// Resets the map if `epoch` is newer than the current one. Returns false if it is older.
    private mutating func begin(_ epoch: LivenessEpoch) -> Bool {
        if epoch > self.epoch { self = NodeMetadata(epoch: epoch) }
        return epoch == self.epoch
    }

    /// Stores an entry. Returns false if a newer one is known or there is no room.
    private mutating func put(_ metadataEntry: MetadataEntry) -> Bool {
        // A change up to `complete` that is not stored here has since been deleted.
        guard metadataEntry.stamp > complete, metadataEntry.isWithinLimits else { return false }
        let known = metadata.first { $0.name == metadataEntry.name }
        if let known, known.stamp >= metadataEntry.stamp { return false }
        if metadataEntry.value == nil, metadataEntry.stamp <= cut {
            metadata.removeAll { $0.name == metadataEntry.name }
            return known != nil
        }
        // While changes are missing, stale and new entries can coexist, so allow twice the limits.
        guard hasRoom(for: metadataEntry, times: 2) else { return false }
        insert(metadataEntry)
        return true
    }

    private func hasRoom(for metadataEntry: MetadataEntry, times: Int) -> Bool {
        var bytes = metadataEntry.byteCount
        var count = 1
        for other in metadata where other.name != metadataEntry.name {
            bytes += other.byteCount
            count += 1
        }
        return count <= times * MembershipLimits.metadataEntriesMax
            && bytes <= times * MembershipLimits.metadataBytesMax
    }

    private mutating func insert(_ metadataEntry: MetadataEntry) {
        metadata.removeAll { $0.name == metadataEntry.name }
        let position = metadata.firstIndex { $0.stamp > metadataEntry.stamp } ?? metadata.count
        metadata.insert(metadataEntry, at: position)
        let withdrawn = metadata.filter { $0.value == nil }
        guard withdrawn.count > MembershipLimits.tombstonesMax, let oldest = withdrawn.first
        else { return }
        metadata.removeAll { $0.name == oldest.name }
        cut = max(cut, oldest.stamp)
    }
}
