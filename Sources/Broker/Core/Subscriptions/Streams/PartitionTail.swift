import Base
import Inbox

/// The subscriptions of one worker that have read a partition to its end. One `StreamTail` query
/// serves them all, and a new message wakes only those that its key concerns.
///
/// Invariant: no parked subscription has an unread match before `offset`. Owned by `StreamReaders`.
/// A subscription is parked at most once.
final class PartitionTail {
    let name: SessionName
    private let partition: Int
    private(set) var offset: UInt64 = 0
    private var parked: [UInt32?: [StreamSubscription]] = [:]

    init(_ name: SessionName, partition: Int) { (self.name, self.partition) = (name, partition) }

    var isEmpty: Bool { parked.isEmpty }

    /// Returns false if the tail has passed the subscription, which must then read again.
    func park(_ subscription: StreamSubscription) -> Bool {
        let end = subscription.reader.cursor.offsets[partition]
        if isEmpty { offset = end }
        guard end >= offset else { return false }
        subscription.parked |= 1 << partition
        parked[subscription.reader.tag, default: []].append(subscription)
        return true
    }

    func remove(_ subscription: StreamSubscription) {
        let tag = subscription.reader.tag
        parked[tag]?.removeAll { $0 === subscription }
        if parked[tag]?.isEmpty == true { parked[tag] = nil }
    }

    /// Returns the subscriptions that must read again. Without tags, those are all.
    func advance(to end: UInt64, tags: [UInt32]?) -> [StreamSubscription] {
        let keys = tags.map { [nil] + $0 } ?? Array(parked.keys)
        let woken = keys.flatMap { parked.removeValue(forKey: $0) ?? [] }.sorted {
            $0.serial < $1.serial
        }
        for subscription in woken {
            subscription.parked &= ~(1 << partition)
            subscription.reader.resume(partition, at: offset)
        }
        offset = end
        return woken
    }
}
