import Base

/// Work that waits for one shared timer, and is then returned in order, a slice per turn.
///
/// Owned by one worker. The owner bounds the number of elements. Invariant: the timer is set
/// exactly while the list is not empty.
struct DelayedList<Element> {
    private let delay: Duration
    private let kind: TimerKind
    private var waiting: [Element] = []
    private var due: ArraySlice<Element> = []

    init(delay: Duration, kind: TimerKind) {
        self.delay = delay
        self.kind = kind
    }

    var count: Int { waiting.count + due.count }

    mutating func append(_ element: Element, _ timers: inout TimerWheel, now: Instant) {
        if count == 0 { _ = timers.schedule(at: now + delay, token: 0, kind: kind.rawValue) }
        waiting.append(element)
    }

    /// To be called when the timer has fired.
    mutating func takeDue(_ timers: inout TimerWheel, now: Instant) -> ArraySlice<Element> {
        if due.isEmpty { due = exchange(&waiting, with: [])[...] }
        let slice = due.prefix(WorkerLimits.delayedPerTurn)
        due = slice.count < due.count ? due.dropFirst(slice.count) : []
        if count > 0 {
            let pause = due.isEmpty ? delay : WorkerLimits.sliceInterval
            _ = timers.schedule(at: now + pause, token: 0, kind: kind.rawValue)
        }
        return slice
    }

    /// A copy of all elements, for self-checks.
    var all: [Element] { Array(due) + waiting }
}
