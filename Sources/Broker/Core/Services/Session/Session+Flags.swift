extension Session {
    /// Any layer may read a flag. Only its owner sets and clears it, which Tidy checks.
    ///
    /// All 32 bits are in use. State that few sessions have belongs in `SessionColdState`.
    struct Flags: OptionSet {
        let rawValue: UInt32

        mutating func set(_ flag: Flags, to isOn: Bool) {
            if isOn { insert(flag) } else { remove(flag) }
        }

        // MARK: Owned by ConnectionHandler

        /// The client's address has exceeded its connection rate limit.
        static let tooFast = Flags(rawValue: 1 << 17)
        static let cleanStart = Flags(rawValue: 1)
        /// The client sent no client id, so it is assigned a different one on each connection.
        static let hasAssignedID = Flags(rawValue: 1 << 1)
        static let problemInformation = Flags(rawValue: 1 << 4)
        /// The client has a mount point or accepts topic aliases, so it shares no frames.
        static let rewritesTopics = Flags(rawValue: 1 << 11)
        /// The session was granted an expiry interval above 0.
        static let hasExpiry = Flags(rawValue: 1 << 23)
        /// The client can resume its session after a rebalance: it has chosen its ID, and the
        /// expiry interval is at least `RebalanceLimits.safeExpirySeconds`.
        static let outlastsMove = Flags(rawValue: 1 << 29)
        static let owned = Flags(rawValue: 1 << 8)
        /// A session record was requested from the inbox range, for a persistent session or for a
        /// transient session with a will. The range must be notified when the connection ends.
        static let attached = Flags(rawValue: 1 << 5)
        /// A DISCONNECT with reason code 0 was received, so the will is discarded.
        static let willDiscarded = Flags(rawValue: 1 << 3)
        /// Bytes read from the connection are metered.
        static let metersInput = Flags(rawValue: 1 << 20)
        /// Bytes of messages written to the connection are metered. QoS 0 messages also wait in the
        /// queue.
        static let metersOutput = Flags(rawValue: 1 << 21)
        /// Bytes of messages sent to the session count towards the tenant's fan-out limit.
        static let metersFanOut = Flags(rawValue: 1 << 22)

        // MARK: Owned by ConnectPacket

        // Features that CONNACK announced as unavailable. Requesting one of them is an error.
        static let announcedNoWildcards = Flags(rawValue: 1 << 13)
        static let announcedNoShares = Flags(rawValue: 1 << 14)
        static let announcedNoSubscriptionIDs = Flags(rawValue: 1 << 15)

        // MARK: Owned by PublishRouter

        // What the connection has published, and its will must follow; see `DepartureTask`.
        static let publishedQoS0 = Flags(rawValue: 1 << 18)
        static let publishedRetained = Flags(rawValue: 1 << 25)
        /// The will of an earlier connection has not been published yet; see
        /// `PublishRouter+History`.
        static let awaitsEarlierWill = Flags(rawValue: 1 << 16)
        /// The connection is read beyond its window of pending publishes; see
        /// `PublishRouter+PublisherPauses`.
        static let readsAhead = Flags(rawValue: 1 << 30)

        // MARK: Owned by AccessChecker

        /// A rule denies some of the topics that the session subscribed to, so each delivery is
        /// authorized.
        static let checksDelivery = Flags(rawValue: 1 << 12)

        // MARK: Owned by WorkerServices

        /// The connection counts towards the node's connection limit.
        static let countedInNodeLimit = Flags(rawValue: 1 << 10)
        /// No messages are written until the connection's bandwidth limit has tokens again.
        static let outputHeld = Flags(rawValue: 1 << 24)
        /// The client was reported as a slow consumer and has not caught up since.
        static let slow = Flags(rawValue: 1 << 19)
        /// The queue was reported as nearly full and has not been empty since.
        static let reportedNearlyFull = Flags(rawValue: 1 << 7)

        // MARK: Owned by OutputWriter

        /// Output is above the high watermark: QoS 1 and 2 wait in the queue.
        static let outputFull = Flags(rawValue: 1 << 2)
        /// It has an entry in the write watch.
        static let writeWatched = Flags(rawValue: 1 << 6)

        // MARK: Owned by CleanSessionBackpressure

        /// Publishers are waiting for this session's queue to shrink; see
        /// `Deliverer+CleanSessionBackpressure`.
        static let delaysPublishers = Flags(rawValue: 1 << 31)

        // MARK: Owned by ReplayTable

        /// Retained messages are being replayed to the session; see `WorkerServices.replays`.
        static let replays = Flags(rawValue: 1 << 27)

        // MARK: Owned by ShareState

        /// The session cannot take more messages from shared groups. Either its unacknowledged
        /// shared messages have reached the queue's byte limit, or its leases use all available
        /// packet ids.
        static let sharesFull = Flags(rawValue: 1 << 28)

        // MARK: Owned by TenantRegistry

        static let tenantCounted = Flags(rawValue: 1 << 9)

        // MARK: Owned by WillTable

        static let hasWill = Flags(rawValue: 1 << 26)
    }
}
