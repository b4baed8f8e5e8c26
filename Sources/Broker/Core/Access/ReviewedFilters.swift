import Base

/// What the authorizer has said about the filters of a resumed session, for one connection.
///
/// A queued message does not name its subscription, so its topic decides. If no filter matches it,
/// the subscription has been removed, and the authorizer is asked about the topic itself.
///
/// Confined to the worker's loop. Bounded by the session's subscriptions, `newFiltersMax` and
/// `topicsMax`.
final class ReviewedFilters {
    /// The messages that can come from a removed subscription.
    enum Leftovers: Equatable {
        case none
        /// Those that were queued before the connection attached.
        case before(sequence: UInt64)
        /// The subscriptions may have changed between the attach and their review.
        case any

        /// A message that is not stored has the sequence 0.
        func includes(_ sequence: UInt64) -> Bool {
            switch self {
            case .none: false
            case .before(let firstLive): (1..<firstLive).contains(sequence)
            case .any: true
            }
        }
    }

    private struct FilterSet {
        private var index = FilterIndex()
        private(set) var filters: Set<ByteKey> = []

        mutating func insert(_ filter: [UInt8]) {
            if filters.insert(ByteKey(filter)).inserted { index.add(filter) }
        }

        func matches(_ topic: [UInt8]) -> Bool {
            index.candidates(for: topic).contains { filters.contains(ByteKey($0)) }
        }
    }

    /// Beyond this, a new subscription does not lift a denial before the next connection.
    private static let newFiltersMax = 1_024

    /// When this many topics have a verdict, all of them are forgotten.
    private static let topicsMax = 4_096

    var leftovers: Leftovers
    /// Holds the session's deliveries until the authorizer has a verdict on the topic.
    let reviewTopic: (AccessChecker.SubscribedFilter) -> Void
    private var isTopicAllowed: [ByteKey: Bool] = [:]
    private var allowed = FilterSet()
    private var denied = FilterSet()
    private var newCount = 0

    init(_ leftovers: Leftovers, reviewTopic: @escaping (AccessChecker.SubscribedFilter) -> Void) {
        self.leftovers = leftovers
        self.reviewTopic = reviewTopic
    }

    /// Whether no message can be withheld.
    var isHarmless: Bool { denied.filters.isEmpty && leftovers == .none }

    /// Whether a reviewed filter matches the topic, or the topic has a verdict of its own.
    func covers(_ topic: [UInt8]) -> Bool {
        allowed.matches(topic) || denied.matches(topic) || isTopicAllowed[ByteKey(topic)] != nil
    }

    func record(isAllowed: Bool, for filter: AccessChecker.SubscribedFilter) {
        guard filter.isTopic else {
            return isAllowed ? allowed.insert(filter.bytes) : denied.insert(filter.bytes)
        }
        if isTopicAllowed.count >= Self.topicsMax { isTopicAllowed = [:] }
        isTopicAllowed[ByteKey(filter.bytes)] = isAllowed
    }

    func hasVerdict(on filter: AccessChecker.SubscribedFilter) -> Bool {
        filter.isTopic
            ? covers(filter.bytes)
            : allows(filter.bytes) || denied.filters.contains(ByteKey(filter.bytes))
    }

    private func allows(_ filter: [UInt8]) -> Bool { allowed.filters.contains(ByteKey(filter)) }

    func denies(_ filter: [UInt8]) -> Bool {
        denied.filters.contains(ByteKey(filter)) && !allows(filter)
    }

    func allow(_ filter: [UInt8]) { allowed.insert(filter) }

    /// Records a filter that the authorizer has allowed in a SUBSCRIBE of this connection.
    func allowNew(_ filter: [UInt8]) {
        guard newCount < Self.newFiltersMax, !allows(filter) else { return }
        newCount += 1
        allow(filter)
    }

    /// Whether the topic or a filter that matches it is denied, and no allowed filter matches it.
    @inline(never)
    func withholds(_ name: UnsafeRawBufferPointer) -> Bool {
        guard !denied.filters.isEmpty || !isTopicAllowed.isEmpty else { return false }
        let topic = Array(name)
        return (denied.matches(topic) || isTopicAllowed[ByteKey(topic)] == false)
            && !allowed.matches(topic)
    }
}
