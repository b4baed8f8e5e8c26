import Policy
import Sinks

/// Finds the waiting messages that show best whether a destination refuses everybody: the first of
/// each topic and of each publisher.
///
/// Owned by a `ProbeRounds`, and bounded by the waiting messages of a few rounds.
struct SenderSurvey {
    /// Messages that may be sent early, because all older ones of their topics were refused.
    struct Probes {
        private var sequences: [UInt64] = []
        private var taken = 0

        var isExhausted: Bool { taken == sequences.count }
        /// Whether a probe remains, and fewer than `manySenders` probes are taken.
        var isUrgent: Bool { !isExhausted && taken < SenderSurvey.manySenders }

        fileprivate mutating func append(_ sequence: UInt64) {
            if sequences.count < SenderSurvey.probesMax { sequences.append(sequence) }
        }

        /// Returns the offset of the next one that still waits.
        mutating func take(from waiting: WaitingMessages) -> Int? {
            while !isExhausted {
                let sequence = sequences[taken]
                taken += 1
                let offset = waiting.count(before: sequence)
                if offset < waiting.count, waiting.sequence(at: offset) == sequence {
                    return offset
                }
            }
            return nil
        }
    }

    /// A destination that refuses this many publishers or topics is probably at fault itself.
    static let manySenders = 16
    /// Up to this many publishers and topics may well be faulty devices.
    static let fewSenders = 3
    /// More probes than this would say nothing new about the destination.
    static let probesMax = 256

    private var topics: Set<TenantScoped> = []
    /// Topics of which only refused probes have been seen. Their next message is a probe too, so
    /// that one bad message does not hide a healthy device.
    private var refusedTopics: Set<TenantScoped> = []
    private var publishers: Set<TenantScoped> = []
    /// Messages before this sequence number have been seen.
    private var end: UInt64 = 0
    /// In a sink for all tenants, so that one tenant with many devices cannot hide the others.
    var ofNewTenants = Probes()
    private var tenants: Set<TenantName> = []
    private var tenantsEnd: UInt64 = 0
    /// Two lists, so that one device with thousands of topics cannot hide the other devices.
    var ofNewPublishers = Probes()
    var ofKnownPublishers = Probes()
    /// A new publisher on a known topic can be reached only in order. The messages before this
    /// sequence number include the first few of them.
    private(set) var urgentEnd: UInt64 = 0

    var isExhausted: Bool {
        ofNewTenants.isExhausted && ofNewPublishers.isExhausted && ofKnownPublishers.isExhausted
    }
    var counts: (topics: Int, publishers: Int) { (topics.count, publishers.count) }

    private mutating func findTenants(in waiting: WaitingMessages) {
        for offset in waiting.count(before: tenantsEnd)..<waiting.count {
            guard let tenant = waiting[offset].id.tenant else { return }
            let sequence = waiting.sequence(at: offset)
            tenantsEnd = sequence + 1
            if tenants.insert(tenant).inserted, waiting[note: offset].refusal == nil {
                ofNewTenants.append(sequence)
            }
        }
    }

    /// Looks at the messages that have arrived since the last call.
    mutating func update(_ waiting: WaitingMessages, held: Int) {
        findTenants(in: waiting)
        for offset in waiting.count(before: end)..<waiting.count {
            guard publishers.count <= Self.probesMax else { return }
            let sequence = waiting.sequence(at: offset)
            let topic = waiting[offset].scopedTopic
            let isNewTopic = topics.insert(topic).inserted || refusedTopics.remove(topic) != nil
            if isNewTopic, offset >= held, waiting[note: offset].refusal != nil {
                refusedTopics.insert(topic)
            }
            let isNewPublisher = publishers.insert(waiting[offset].scopedPublisher).inserted
            end = sequence + 1
            guard offset > 0 else { continue }
            switch (isNewTopic, isNewPublisher) {
            case (true, true): ofNewPublishers.append(sequence)
            case (true, false): ofKnownPublishers.append(sequence)
            case (false, true): if publishers.count <= Self.manySenders { urgentEnd = end }
            case (false, false): break
            }
        }
    }
}
