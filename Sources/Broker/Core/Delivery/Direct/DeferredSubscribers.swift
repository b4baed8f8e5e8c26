import Base

/// Chooses the subscribers whose PUBACKs may wait for the loop's next wake-up.
///
/// A wake-up costs more than a message, and a direct message would take two. Its PUBACK can share
/// the next wake-up if that comes soon, and if nobody is waiting for the PUBACK. A
/// subscriber is deferred for one `period` if the last one has shown both.
///
/// Owned by a `DirectDeliverer`. It knows at most `subscribersMax` connections.
struct DeferredSubscribers {
    private struct Subscriber {
        let session: SessionRef
        /// The number of its own publishes. Further ones must not wait.
        let publishCount: UInt64
        var hasMessage = false
        var isUrgent = false
        var isDeferred = false
    }

    private static var period: Duration { .milliseconds(50) }
    /// With fewer other wake-ups in a period, the loop would often wake only to poll.
    private static var wakeUpsMin: Int { 60 }
    private static var subscribersMax: Int { 32 }

    private var subscribers: [Subscriber] = []
    private var wakeUpCount = 0
    private var periodEnd = Instant.zero
    private var isAnyDeferred = false

    /// When `review` is due even without a message.
    var deadline: Instant { isAnyDeferred ? periodEnd : .distantFuture }

    /// Records a direct message. It is urgent if its publisher or its subscriber's window may have
    /// to wait for the PUBACK.
    mutating func record(_ session: SessionHandle, isUrgent: Bool, _ services: WorkerServices) {
        review(services)
        wakeUpCount += 1
        let ref = session.ref
        let index = subscribers.firstIndex { $0.session == ref } ?? subscribers.count
        guard index < Self.subscribersMax else { return }
        if index == subscribers.count {
            let publishCount = session.pointee.traffic.messagesIn
            subscribers.append(Subscriber(session: ref, publishCount: publishCount))
        }
        subscribers[index].hasMessage = true
        guard isUrgent else { return }
        subscribers[index].isUrgent = true
        set(index, deferred: false, session, services)
    }

    /// A message for another worker wakes this one twice: with its PUBLISH and its response.
    mutating func recordRemoteLeg() { wakeUpCount += 2 }

    /// Begins the next period if that is due.
    @inline(__always)
    mutating func review(_ services: WorkerServices) {
        if periodEnd <= services.now { beginPeriod(services) }
    }

    @inline(never)
    private mutating func beginPeriod(_ services: WorkerServices) {
        let isBusy = wakeUpCount >= Self.wakeUpsMin && services.now < periodEnd + Self.period
        for index in subscribers.indices {
            guard let session = services.find(subscribers[index].session) else {
                subscribers[index].isDeferred = false
                continue
            }
            let known = subscribers[index]
            let isPatient =
                !known.isUrgent && known.publishCount == session.pointee.traffic.messagesIn
            set(index, deferred: isBusy && known.hasMessage && isPatient, session, services)
            subscribers[index].hasMessage = false
        }
        subscribers.removeAll { !$0.isDeferred }
        isAnyDeferred = !subscribers.isEmpty
        wakeUpCount = 0
        periodEnd = services.now + Self.period
    }

    private mutating func set(
        _ index: Int, deferred isDeferred: Bool, _ session: SessionHandle,
        _ services: WorkerServices
    ) {
        guard exchange(&subscribers[index].isDeferred, with: isDeferred) != isDeferred else {
            return
        }
        services.port.deferInput(session.pointee.connection, isDeferred)
    }
}
