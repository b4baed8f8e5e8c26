import Base
import Dist
import MQTT

/// A snapshot of a message's receivers at the time it arrived, for a message that is delivered in
/// slices.
///
/// Because it is a copy, later subscription changes do not disturb the slices: later subscribers
/// are not included, closed sessions are detected by their generation, and no receiver appears
/// twice. Each receiver takes twelve bytes. Messages with the same receivers share one snapshot.
/// Owned by one worker.
final class FanOutReceivers {
    /// The tokens of the filters that matched these receivers.
    let tokens: [UInt64]
    let count: Int
    private let subscribers: UnsafeMutablePointer<Subscriber>
    private let generations: UnsafeMutablePointer<UInt32>
    /// The subscription identifiers of receivers that have more than one, keyed by position.
    private(set) var manyIdentifiers: [Int: SubscriptionIDs] = [:]
    /// The number of UNSUBSCRIBEs that the worker had handled when the snapshot was taken.
    let unsubscriptions: UInt64

    /// The caller must then `set` exactly `count` receivers.
    init(tokens: UnsafeBufferPointer<UInt64>, count: Int, unsubscriptions: UInt64) {
        self.tokens = Array(tokens)
        self.count = count
        self.unsubscriptions = unsubscriptions
        subscribers = .allocate(capacity: count)
        generations = .allocate(capacity: count)
    }

    deinit {
        for identifiers in manyIdentifiers.values { identifiers.free() }
        subscribers.deallocate()
        generations.deallocate()
    }

    var byteCount: Int { count * 12 + tokens.count * 8 + manyIdentifiers.count * 64 }

    subscript(position: Int) -> (subscriber: Subscriber, generation: UInt32) {
        (subscribers[position], generations[position])
    }

    /// Stores one receiver. Takes ownership of `identifiers`, which is given if the receiver has
    /// more than one.
    func set(
        _ position: Int, _ subscriber: Subscriber, generation: UInt32,
        identifiers: SubscriptionIDs? = nil
    ) {
        (subscribers + position).initialize(to: subscriber)
        (generations + position).initialize(to: generation)
        if let identifiers { manyIdentifiers[position] = identifiers }
    }

    func subscribers(_ range: Range<Int>) -> UnsafeBufferPointer<Subscriber> {
        UnsafeBufferPointer(start: subscribers + range.lowerBound, count: range.count)
    }

    /// Whether this snapshot holds exactly the given receivers of one filter.
    func isSame(
        _ others: UnsafeBufferPointer<Subscriber>, _ tokens: UnsafeBufferPointer<UInt64>,
        unsubscriptions: UInt64, _ generation: (Int32) -> UInt32
    ) -> Bool {
        guard others.count == count, unsubscriptions == self.unsubscriptions,
            self.tokens.elementsEqual(tokens)
        else { return false }
        for position in 0..<count
        where others[position] != subscribers[position]
            || generation(others[position].session) != generations[position]
        {
            return false
        }
        return true
    }

    /// The subscription identifiers of a receiver that has more than one.
    func identifiers(at position: Int) -> SubscriptionIDs? {
        manyIdentifiers.isEmpty ? nil : manyIdentifiers[position]
    }

    /// Whether the receiver is still the same session and is still subscribed. `mayHaveLeft` says
    /// whether any session has unsubscribed since the list was made.
    func isStillSubscribed(
        at position: Int, mayHaveLeft: Bool, _ sessions: borrowing LocalSessionTable,
        _ filters: borrowing FilterTable
    ) -> Bool {
        let (subscriber, generation) = self[position]
        guard sessions.generation(at: subscriber.session) == generation else { return false }
        guard mayHaveLeft else { return true }
        return tokens.contains { value in
            let token = FilterToken(value)
            return filters.filter(slot: token.slot) != nil
                && filters.token(slot: token.slot) == token
                && filters.subscriber(session: subscriber.session, slot: token.slot) != nil
        }
    }
}
