import Base
import NodeAPI
import Policy

/// Counts messages by topic, for the tenants that have `TopicMetrics` or a running `topics top`.
///
/// Owned by one worker's `TenantRegistry`.
struct TopicLoad {
    /// The surveys that can run at once, in all and of one tenant.
    private static var surveysMax: Int { 16 }
    private static var surveysPerTenant: Int { 4 }

    private let hash: TableHash
    /// By tenant slot. It ends at the last tenant that has had metrics.
    private var counters: [TopicCounters?] = []
    private var meteredCount = 0
    private var surveys: [TopicSurvey] = []
    /// Whether anything is counted. The message path checks only this flag.
    private(set) var isActive = false
    /// The tenants that have `EventTopicsEnabled`.
    private var withEvents: Set<TenantSlot> = []
    /// Whether the topic of a message to a client matters: for these counters, or because the
    /// message may be an event, which is no usage.
    private(set) var inspectsSent = false

    init(hash: TableHash) { self.hash = hash }

    // MARK: Metrics

    mutating func configure(_ slot: TenantSlot, _ settings: TenantSettings) {
        if settings.eventTopicsEnabled { withEvents.insert(slot) } else { withEvents.remove(slot) }
        defer { updateActivity() }
        let (index, earlier, text) = (Int(slot.index), counters(of: slot), settings.topicMetrics)
        guard earlier != nil || !text.isEmpty else { return }
        while counters.count <= index { counters.append(nil) }
        counters[index] = TopicMetric.list(text).flatMap {
            $0.isEmpty ? nil : TopicCounters($0, hash: hash, after: earlier)
        }
        meteredCount += (counters[index] == nil ? 0 : 1) - (earlier == nil ? 0 : 1)
    }

    func resetCounters(of slot: TenantSlot) { counters(of: slot)?.reset() }

    func counters(of slot: TenantSlot) -> TopicCounters? {
        Int(slot.index) < counters.count ? counters[Int(slot.index)] : nil
    }

    // MARK: Surveys

    /// Returns false if too many are running.
    mutating func startSurvey(_ query: TopicQuery, now: Instant) -> Bool {
        surveys.removeAll { $0.query == query || $0.isAbandoned(at: now) }
        guard surveys.count < Self.surveysMax,
            surveys.count(where: { $0.query.tenant == query.tenant }) < Self.surveysPerTenant
        else { return false }
        surveys.append(TopicSurvey(query, hash: hash, now: now))
        updateActivity()
        return true
    }

    /// Returns nil if the survey was not running here.
    mutating func finishSurvey(_ query: TopicQuery, now: Instant) -> TopicPage? {
        let page = surveys.first { $0.query == query }?.page(at: now)
        surveys.removeAll { $0.query == query || $0.isAbandoned(at: now) }
        updateActivity()
        return page
    }

    private mutating func updateActivity() {
        isActive = meteredCount > 0 || !surveys.isEmpty
        inspectsSent = isActive || !withEvents.isEmpty
    }

    // MARK: Counting

    mutating func count(
        _ traffic: Traffic, on topic: UnsafeRawBufferPointer, of slot: TenantSlot,
        _ record: UnsafeMutablePointer<TenantRecord>, now: Instant
    ) {
        counters(of: slot)?.count(traffic, on: topic)
        guard let oldest = surveys.first else { return }
        if oldest.isAbandoned(at: now) { _ = finishSurvey(oldest.query, now: now) }
        let name = record.pointee.name
        for survey in surveys where survey.query.tenant ?? name == name {
            survey.count(traffic, on: topic, of: slot, name)
        }
    }
}
