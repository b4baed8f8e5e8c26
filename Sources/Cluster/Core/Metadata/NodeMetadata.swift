import Base

/// One thing that a node tells about itself: an address for clients, its version, its load.
package struct MetadataEntry: Equatable, Sendable {
    package var name: String
    /// Nil once it is withdrawn.
    package var value: [UInt8]?
    /// When the node said it; rises with every change of any of its facts.
    package var stamp: HybridStamp
    /// The change before this one: who has not heard of it knows that something is missing.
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

/// Facts of one node on their way to another: what is later than a stamp, or all.
package struct MetadataDelta: Equatable, Sendable {
    /// Facts that are not named do not exist (any more).
    package var isWhole = false
    /// Whoever has this page knows every change up to here.
    package var complete = HybridStamp.none
    /// Withdrawals up to here are in no page.
    package var cut = HybridStamp.none
    package var metadata: [MetadataEntry] = []

    package init() {}
}

/// What one node tells about itself, as another knows it. The last word on each name holds.
///
/// ```
///  changes of the node:   1 a=x   2 b=y   3 a withdrawn   4 c=z
///  facts here:                    2 b=y   3 a withdrawn   4 c=z      complete 4, cut 0
/// ```
/// Only the node itself changes them, so their stamps have one order. A change that overtakes
/// another by gossip counts at once, but `complete` stays behind the gap, and the next state
/// exchange fills it. Bounded history: of withdrawn facts the last few are kept; who is behind
/// the `cut` gets a whole page. A new life of the node begins with nothing.
package struct NodeMetadata: Equatable, Sendable {
    package private(set) var epoch: LivenessEpoch
    /// Ascending by stamp, each name once.
    package private(set) var metadata: [MetadataEntry] = []
    /// No change up to here is missing.
    package private(set) var complete = HybridStamp.none
    /// Withdrawals up to here are forgotten.
    package private(set) var cut = HybridStamp.none

    package init(epoch: LivenessEpoch) { self.epoch = epoch }

    package var present: [MetadataEntry] { metadata.filter { $0.value != nil } }

    /// The node's own: says something new, or withdraws it (nil). Nil if it is known already, or
    /// too much.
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

    /// A change heard of by gossip. False if it is nothing new.
    package mutating func hear(_ metadataEntry: MetadataEntry, epoch: LivenessEpoch) -> Bool {
        guard begin(epoch), put(metadataEntry) else { return false }
        if metadataEntry.previous <= complete { complete = max(complete, metadataEntry.stamp) }
        return true
    }

    /// What whoever is complete up to `stamp` of `epoch` does not know.
    package func page(since stamp: HybridStamp, epoch: LivenessEpoch) -> MetadataDelta {
        var page = MetadataDelta()
        page.isWhole = epoch != self.epoch || stamp < cut
        page.complete = complete
        page.cut = cut
        page.metadata = page.isWhole ? metadata : metadata.filter { $0.stamp > stamp }
        return page
    }

    /// A page of a state exchange. False if it holds nothing new.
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

    /// Starts anew with a later life. False for an earlier one.
    private mutating func begin(_ epoch: LivenessEpoch) -> Bool {
        if epoch > self.epoch { self = NodeMetadata(epoch: epoch) }
        return epoch == self.epoch
    }

    /// False if a later word is known, or there is no room.
    private mutating func put(_ metadataEntry: MetadataEntry) -> Bool {
        // What is not here of the changes up to `complete` was withdrawn since.
        guard metadataEntry.stamp > complete, metadataEntry.isWithinLimits else { return false }
        let known = metadata.first { $0.name == metadataEntry.name }
        if let known, known.stamp >= metadataEntry.stamp { return false }
        if metadataEntry.value == nil, metadataEntry.stamp <= cut {
            metadata.removeAll { $0.name == metadataEntry.name }
            return known != nil
        }
        // While changes are missing, old facts and new ones may be here together: twice the room.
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
        guard withdrawn.count > MembershipLimits.withdrawnEntriesMax, let oldest = withdrawn.first
        else { return }
        metadata.removeAll { $0.name == oldest.name }
        cut = max(cut, oldest.stamp)
    }
}
