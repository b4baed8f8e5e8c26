import Base

/// A record's pending route changes, in the order of their numbers.
///
/// A lookup by number or by filter does not scan a long list, and a removal leaves a gap, so the
/// cost of one change does not grow with the others. Owned by a `SessionExtras`, and bounded by
/// `InboxLimits.intentsMax` plus the session's subscriptions.
struct IntentList {
    typealias Intent = SessionExtras.Intent

    private struct Slot {
        let number: UInt64
        var intent: Intent?
    }

    /// A list with more slots gets an index when it is first searched for a filter. The intents of
    /// one SUBSCRIBE are usually completed before that.
    private static var scannedMax: Int { 8 }

    /// Sorted by number. At most half of them are gaps.
    private var slots: [Slot] = []
    /// The ascending numbers of each filter's intents. Either complete or empty.
    private var numbersByFilter: [ByteKey: [UInt64]] = [:]
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    /// Whether an intent may have a lower number. Completed ones may still count.
    func mayHaveIntent(before number: UInt64) -> Bool { !slots.isEmpty && slots[0].number < number }

    /// The intents whose numbers are at least `number`.
    func all(from number: UInt64 = 0) -> [Intent] {
        slots[position(of: number)...].compactMap { $0.intent }
    }

    /// The ascending numbers of the intents that change the route of a filter.
    mutating func numbers(of filter: [UInt8]) -> [UInt64] {
        if numbersByFilter.isEmpty, slots.count > Self.scannedMax {
            for intent in all() { index(intent) }
        }
        guard numbersByFilter.isEmpty else { return numbersByFilter[ByteKey(filter)] ?? [] }
        return slots.compactMap { $0.intent?.subscription.filter == filter ? $0.number : nil }
    }

    subscript(number: UInt64) -> Intent? {
        let at = position(of: number)
        return at < slots.count && slots[at].number == number ? slots[at].intent : nil
    }

    /// The intent's number must be above all others.
    mutating func append(_ intent: Intent) {
        slots.append(Slot(number: intent.number, intent: intent))
        count += 1
        if !numbersByFilter.isEmpty { index(intent) }
    }

    /// Replaces the intent that has the same number and filter.
    mutating func update(_ intent: Intent) { slots[position(of: intent.number)].intent = intent }

    mutating func restartTimeouts(at time: UInt64) {
        for at in slots.indices { slots[at].intent?.emittedAt = time }
    }

    mutating func remove(_ number: UInt64) -> Intent? {
        let at = position(of: number)
        guard at < slots.count, slots[at].number == number, let intent = slots[at].intent.take()
        else { return nil }
        count -= 1
        let key = ByteKey(intent.subscription.filter)
        if !numbersByFilter.isEmpty, var numbers = numbersByFilter.removeValue(forKey: key),
            numbers.count > 1
        {
            numbers.removeAll { $0 == number }
            numbersByFilter[key] = numbers
        }
        if isEmpty {
            self = IntentList()
        } else if slots.count > 2 * count {
            slots.removeAll { $0.intent == nil }
        }
        return intent
    }

    private mutating func index(_ intent: Intent) {
        numbersByFilter[ByteKey(intent.subscription.filter), default: []].append(intent.number)
    }

    /// The first slot whose number is at least `number`.
    private func position(of number: UInt64) -> Int {
        slots.indices.partitionPoint { slots[$0].number >= number }
    }
}
