import Base

/// The limits of `why` and of traces. Counts and sizes apply to each worker.
package enum DiagnosticLimits {
    /// The drop history keeps at least this many entries, and at most twice as many.
    package static let dropEntriesKept = 2_048
    /// The most event records that the drop history builds per second, in all and for one entry.
    /// Further drops are only counted.
    package static let dropSamplesPerSecond = 2_000
    package static let dropSamplesPerEntry = 16
    /// The records that a tenant still gets when other tenants have used up that second's.
    package static let dropSamplesPerTenant = 64
    package static let topicsPerDropEntry = 4
    /// How long drops of unknown receivers and unknown topics count as relevant to any query.
    package static let unattributedDropTime = Duration.seconds(600)
    /// The most drops in one response.
    package static let dropsShown = 20
    /// The most tenants that a worker names as those that it has served.
    package static let tenantsSearched = 256
    /// Client IDs, topics and filters are cut to this many bytes.
    package static let nameBytes = 256
    /// The most entries in the history of refused connections, and the longest reason of one.
    package static let refusalEntriesMax = 2_048
    package static let reasonBytes = 512

    /// The most traces that run at the same time, in all and for one tenant.
    package static let tracesMax = 32
    package static let tracesPerTenant = 8
    package static let traceSeconds = 1...3_600
    /// Records per second.
    package static let traceRates = 1...1_000
    /// A trace that is not read for this long is removed.
    package static let traceIdleTime = Duration.seconds(15)
    /// The most bytes of unread records of one trace.
    package static let traceBufferBytes = 256 << 10
    package static let tracePayloadBytes = 1_024
    /// The most topic filters and reason codes that one record lists.
    package static let listedPerRecord = 16
    /// The most connections whose packets are held until their tenant is known, and the most
    /// packets held for each.
    package static let unidentifiedConnections = 1_024
    package static let packetsPerUnidentified = 8
    /// The most traced publishes whose acknowledgements are still expected.
    package static let openPublishesMax = 4_096

    /// The most bytes of unread messages of one watch, and what it keeps of each message.
    package static let watchBufferBytes = 1 << 20
    package static let watchPayloadBytes = 16 << 10
    package static let watchTopicBytes = 4 << 10
    /// The unread messages from which a watch keeps only the last one of each topic.
    package static let watchSingleMessages = 200
}

extension String {
    /// Decodes a name from a client, cut to `limit` bytes.
    package init(
        shortening bytes: some Collection<UInt8>, to limit: Int = DiagnosticLimits.nameBytes
    ) {
        self.init(decoding: bytes.prefix(limit), as: UTF8.self)
        if bytes.count > limit { self += "..." }
    }
}
