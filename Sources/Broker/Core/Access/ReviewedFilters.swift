import Base

/// What the authorizer has said about the filters of a resumed session, for one connection.
///
/// A queued message does not name its subscription, so its topic decides. Confined to the worker's
/// loop. Bounded by the session's subscriptions and `newFiltersMax`.
final class ReviewedFilters {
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

    private var allowed = FilterSet()
    private var denied = FilterSet()
    private var newCount = 0

    var hasDenials: Bool { !denied.filters.isEmpty }

    func allows(_ filter: [UInt8]) -> Bool { allowed.filters.contains(ByteKey(filter)) }

    func denies(_ filter: [UInt8]) -> Bool {
        denied.filters.contains(ByteKey(filter)) && !allows(filter)
    }

    func allow(_ filter: [UInt8]) { allowed.insert(filter) }

    func deny(_ filter: [UInt8]) { denied.insert(filter) }

    /// Records a filter that the authorizer has allowed in a SUBSCRIBE of this connection.
    func allowNew(_ filter: [UInt8]) {
        guard newCount < Self.newFiltersMax, !allows(filter) else { return }
        newCount += 1
        allow(filter)
    }

    /// Whether a denied filter matches the topic, and no allowed one does.
    @inline(never)
    func withholds(_ name: UnsafeRawBufferPointer) -> Bool {
        let topic = Array(name)
        return denied.matches(topic) && !allowed.matches(topic)
    }
}
