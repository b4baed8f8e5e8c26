import Base
import Inbox
import MQTT
import Policy

/// A SUBSCRIBE or UNSUBSCRIBE that is waiting for its route changes to complete.
final class SubscribeTask {
    /// What only filters with a prefix need. It is a class, so that ordinary entries stay small.
    final class PrefixedFilter {
        /// Whether the filter reads a stream, and its state in a valid SUBSCRIBE.
        let isReplay: Bool
        let replay: ReplayRequest?
        /// Why the filter was refused, for the log.
        let refusal: String?

        init(isReplay: Bool = false, replay: ReplayRequest? = nil, refusal: String? = nil) {
            self.isReplay = isReplay
            self.replay = replay
            self.refusal = refusal
        }
    }

    /// One filter of the packet.
    struct Entry {
        var filter: [UInt8]
        var options: SubscriptionOptions
        var code: ReasonCode
        /// Whether the session did not have this filter before.
        var isNew = true
        /// Whether this request added the filter to the worker's filter table (transient sessions
        /// only).
        var isEntered = false
        var wantsRetained = false
        /// Set for an exclusive subscription, whose route decides who gets it.
        var joinsAfterRoute = false
        /// Whether the subscription is reserved in the tenant's quota, until its range counts it.
        var isReserved = false
        var isSharedReserved = false
        /// The number of the persistent session's intent that must be completed; 0 for none.
        var intent: UInt64 = 0
        var prefixed: PrefixedFilter?

        var isReplay: Bool { prefixed?.isReplay == true }
        var replay: ReplayRequest? { prefixed?.replay }

        var changesRoute: Bool { !code.isFailure && !isReplay }

        /// What an authorizer is asked about.
        var accessFilters: [[UInt8]] {
            replay?.filter.accessFilters ?? [SharedName(filter)?.filter ?? filter]
        }

        mutating func refuse(_ code: ReasonCode, _ reason: String) {
            self.code = code
            prefixed = PrefixedFilter(isReplay: isReplay, replay: replay, refusal: reason)
        }

        /// Whether the filter and its options ask for retained messages.
        var mayMatchRetained: Bool {
            !isReplay && !SharedName.hasPrefix(filter) && options.retainHandling != .doNotSend
        }
        /// The QoS that SUBACK grants. It has no meaning if `code` is a failure.
        var grantedQoS: QoS { QoS(rawValue: code.rawValue & 3) ?? .atMostOnce }
        /// The requested options, with the granted QoS in place of the requested one.
        var grantedOptions: SubscriptionOptions { options.with(maximumQoS: grantedQoS) }
    }

    let session: SessionRef
    let packetID: UInt16
    let isSubscribe: Bool
    let subscriptionID: UInt32
    var entries: [Entry] = []
    /// The further packets that share the task's commit, each with the position of its first entry.
    var joined: [(packetID: UInt16, start: Int)] = []
    /// The number of pending responses.
    var waiting = 0
    /// The packet's share of `InputScheduler.subscribing`, until the last response has arrived.
    var charge = WindowCharge.none
    /// The number of retained-message replays for which the connection's input is paused.
    var replaying: Int32 = 0
    var hasCompletedIntents = false
    var incarnation: UInt64 = 0
    /// The ticket of the admin request that this task serves, if any. No SUBACK or UNSUBACK is sent
    /// in that case.
    var admin: UInt64?
    /// The task serves `AutoSubscribe`, and sends no SUBACK either.
    var isAutomatic = false
    /// The exhausted tenant quota, if that is why existing filters could be replaced but none
    /// added.
    var exhausted: ResourceType?
    /// The tenant quota or rate limit that caused filters to be rejected, for the log.
    var refusedFor: ResourceType?
    /// The name of a persistent session. Its routes are changed even if its connection closes in
    /// the meantime.
    var name: SessionName?
    /// The packet whose response follows this task. That is a SUBSCRIBE whose rejected filters the
    /// task rolls back, or an UNSUBSCRIBE whose filters it has twice, once for each mount point.
    var origin: SubscribeTask?
    /// The filters that `divide` has left out, each with the position of its last occurrence.
    private(set) var repeats: [(position: Int, last: Int)] = []

    init(session: SessionRef, packetID: UInt16, isSubscribe: Bool, subscriptionID: UInt32 = 0) {
        self.session = session
        self.packetID = packetID
        self.isSubscribe = isSubscribe
        self.subscriptionID = subscriptionID
    }

    /// Calls `body` for each packet of the task, in order, until it returns false.
    func forEachPacket(_ body: (_ packetID: UInt16, ArraySlice<Entry>) -> Bool) -> Bool {
        var (packetID, start) = (packetID, 0)
        for next in joined {
            guard body(packetID, entries[start..<next.start]) else { return false }
            (packetID, start) = next
        }
        return body(packetID, entries[start...])
    }

    /// Divides more filters than one command of the inbox takes. Only the last occurrence of a
    /// filter is kept, because its intent in one command would block it in another.
    func divide(_ positions: [Int]) -> [[Int]] {
        var last: [ByteKey: Int] = [:]
        for position in positions { last[ByteKey(entries[position].filter)] = position }
        var kept: [Int] = []
        for position in positions {
            let final = last[ByteKey(entries[position].filter)] ?? position
            if final != position { repeats.append((position, final)) }
            if final == position { kept.append(position) }
        }
        let most = InboxLimits.itemsPerCommandMax
        return stride(from: 0, to: kept.count, by: most).map { Array(kept[$0...].prefix(most)) }
    }

    /// A filter that was left out fails with its last occurrence.
    func settleRepeats() {
        for (position, last) in repeats where entries[last].code.isFailure {
            entries[position].code = entries[last].code
        }
    }

    /// Returns `origin`, with the reason codes that this task has found for it.
    @inline(never)
    func settle(_ origin: SubscribeTask) -> SubscribeTask {
        for position in origin.entries.indices where !origin.isSubscribe {
            let (own, other) = (entries[position], entries[origin.entries.count + position])
            let takesOther = own.code == .noSubscriptionExisted || other.code.isFailure
            origin.entries[position].code = takesOther ? other.code : own.code
        }
        return origin
    }

    /// Whether the session was granted a filter. The packet may contain the same filter twice.
    func isGranted(_ filter: [UInt8]) -> Bool {
        entries.contains { !$0.code.isFailure && $0.filter == filter }
    }

    /// The positions of the filters that a full group rejected after the session's inbox had stored
    /// them.
    var refusedByGroup: [Int] {
        guard isSubscribe else { return [] }
        return entries.indices.filter {
            let entry = entries[$0]
            return entry.code == .quotaExceeded && entry.intent != 0 && !isGranted(entry.filter)
        }
    }

    /// The intents that the session's inbox has recorded for the filters at `positions`.
    func intents(_ positions: [Int]) -> IntentReadyMessage? {
        guard let name else { return nil }
        return IntentReadyMessage(
            session: name,
            intents: positions.filter { entries[$0].intent != 0 }.map { position in
                let entry = entries[position]
                return IntentReadyMessage.Intent(
                    number: entry.intent, isAddition: isSubscribe, incarnation: incarnation,
                    subscription: subscription(entry))
            })
    }

    /// The subscription that an entry requests, in the form that the session's inbox stores.
    func subscription(_ entry: Entry) -> StoredSubscription {
        StoredSubscription(
            filter: entry.filter,
            options: isSubscribe ? entry.options.rawValue : 0,
            subscriptionID: subscriptionID)
    }
}

/// The execution of route changes that an inbox has recorded as intents.
final class IntentTask {
    let message: IntentReadyMessage
    /// Whether this worker created the intents, and so retries them until they are completed. For
    /// other intents, the inbox requests the retry (`intentReady`).
    let isOwn: Bool
    var waiting = 0
    var hasFailed = false
    /// The filters to which the session has moved, and whose groups are full.
    var refused: [[UInt8]] = []

    init(_ message: IntentReadyMessage, isOwn: Bool) {
        self.message = message
        self.isOwn = isOwn
    }
}

extension SubscriptionOptions {
    func with(maximumQoS: QoS) -> SubscriptionOptions {
        SubscriptionOptions(
            maximumQoS: maximumQoS, noLocal: noLocal, retainAsPublished: retainAsPublished,
            retainHandling: retainHandling)
    }
}
