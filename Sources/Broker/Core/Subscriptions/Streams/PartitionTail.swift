import Base
import Inbox

/// The subscriptions of one worker that have read a partition to its end. One `StreamTail` query
/// and one read of the new messages serve them all.
///
/// Invariant: no parked subscription has an unread match before `offset`. Owned by `StreamReaders`.
/// A subscription is parked at most once, and then has this in its `tails`.
final class PartitionTail {
    /// The most lookups for one page. Beyond them, the subscriptions read for themselves.
    private static var lookupsMax: Int { 16_384 }

    let name: SessionName
    let partition: Int
    private(set) var offset: UInt64 = 0
    /// Whether the read of the new messages is in flight.
    var isReading = false
    private var byFilter: [[UInt8]: [StreamSubscription]] = [:]
    private var index = FilterIndex()
    /// The number of filters with each tag. Those that match many keys have none.
    private var tagCounts: [UInt32?: Int] = [:]

    init(_ name: SessionName, partition: Int) { (self.name, self.partition) = (name, partition) }

    var isEmpty: Bool { byFilter.isEmpty }
    /// Whether every filter names one key.
    var isKeyed: Bool { tagCounts[nil] == nil }

    func mayMatch(_ tags: [UInt32]) -> Bool { !isKeyed || tags.contains { tagCounts[$0] != nil } }

    /// Returns false if the tail has passed the subscription, which must then read again.
    func park(_ subscription: StreamSubscription) -> Bool {
        let end = subscription.reader.cursor.offsets[partition]
        if isEmpty { offset = end }
        guard end >= offset else { return false }
        subscription.tails[partition] = self
        let filter = subscription.filter.inner
        if byFilter[filter] == nil {
            index.add(filter)
            tagCounts[subscription.reader.tag, default: 0] += 1
        }
        byFilter[filter, default: []].append(subscription)
        return true
    }

    func remove(_ subscription: StreamSubscription) {
        let filter = subscription.filter.inner
        subscription.tails[partition] = nil
        byFilter[filter]?.removeAll { $0 === subscription }
        if byFilter[filter]?.isEmpty == true { forget(filter, tag: subscription.reader.tag) }
    }

    /// Passes messages that match no filter.
    func skip(to end: UInt64) { offset = end }

    /// Returns all subscriptions, which must then read for themselves.
    func releaseAll() -> [StreamSubscription] {
        Array(byFilter.keys).flatMap(release).sorted { $0.serial < $1.serial }
    }

    /// Passes the unfiltered page that begins at `offset`. Returns the subscriptions that have
    /// matches in it, with the indices of those. Returns nil if that would take too long.
    func release(matching page: StreamPage) -> [(subscription: StreamSubscription, items: [Int])]? {
        guard index.shapeCount * page.items.count <= Self.lookupsMax else { return nil }
        var matches: [[UInt8]: [Int]] = [:]
        for (number, item) in page.items.enumerated() {
            for filter in index.candidates(for: page.topic(of: item.record))
            where byFilter[filter] != nil { matches[filter, default: []].append(number) }
        }
        var released: [(subscription: StreamSubscription, items: [Int])] = []
        for (filter, items) in matches {
            for subscription in release(filter) { released.append((subscription, items)) }
        }
        offset = page.next
        // The order of a dictionary differs between runs, and simulations must repeat exactly.
        return released.sorted { $0.subscription.serial < $1.subscription.serial }
    }

    private func release(_ filter: [UInt8]) -> [StreamSubscription] {
        let released = byFilter[filter] ?? []
        forget(filter, tag: released.first?.reader.tag)
        for subscription in released {
            subscription.tails[partition] = nil
            subscription.reader.resume(partition, at: offset)
        }
        return released
    }

    private func forget(_ filter: [UInt8], tag: UInt32?) {
        byFilter[filter] = nil
        index.remove(filter)
        tagCounts[tag] = tagCounts[tag].flatMap { $0 > 1 ? $0 - 1 : nil }
    }
}
