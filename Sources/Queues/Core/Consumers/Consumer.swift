import Base
import Policy
import Sinks

/// Something that reads messages, and how far behind it is. A figure that is not known is nil,
/// never 0.
package struct Consumer: Sendable {
    /// In the order of a list. The raw values are those of the HTTP API.
    package enum Kind: String, CaseIterable, Sendable {
        case group, sink, reader, session
    }

    /// What tells a consumer from all others.
    package struct ID: Hashable, Sendable {
        package let kind: Kind
        package let tenant: TenantName
        /// A group's whole subscription, a sink's name, or a client ID.
        package let name: String
        /// Set for a reader.
        package var stream: String?
        package var filter: String?

        package init(_ kind: Kind, _ name: String, in tenant: TenantName) {
            self.kind = kind
            self.tenant = tenant
            self.name = name
        }
    }

    /// A count that rises with each message that the consumer has dealt with.
    package struct Progress: Sendable {
        package let count: UInt64
        package let at: Instant
        /// The messages a second that bypass the queue, and so are not counted.
        package let directRate: Double

        package init(_ count: UInt64, at: Instant, directRate: Double = 0) {
            self.directRate = directRate
            self.count = count
            self.at = at
        }
    }

    package let id: ID
    /// Set for a sink for all tenants. The tenant in its `id` then has no meaning.
    package var servesAllTenants = false
    /// The name of a declared group.
    package var declaredName: String?
    package var backlog: Int?
    package var backlogBytes: Int?
    /// All messages after a reader's position, whether they match or not. It may be known although
    /// the matches are too many to count.
    package var lag: Int?
    package var oldestAgeSeconds: Int?
    /// Messages per second.
    package private(set) var rate: Double?
    package var deadLetters: Int?
    /// See `GroupStatus.hasLetterQueue`.
    var hasLetterQueue = false
    /// How much of what its stream keeps a reader has not read. At 100, it loses messages.
    package var retentionPercent: Int?
    /// How much of its share of the disk a queue has used. At 100, it drops messages.
    package var sharePercent: Int?
    package var blocker: ConsumerBlocker?
    /// Nil if no rate is to be measured.
    package var progress: Progress?

    package init(_ id: ID) { self.id = id }

    package var tenantText: String { servesAllTenants ? SinkDefinition.allTenants : id.tenant.text }

    package mutating func setOldest(_ time: WallTime?, now: WallTime) {
        oldestAgeSeconds = time.map { Int((now.milliseconds - min($0, now).milliseconds) / 1_000) }
    }

    /// For a consumer that is known to take nothing, such as an offline session.
    package mutating func stop(_ blocker: ConsumerBlocker) {
        if backlog != 0 { self.blocker = blocker }
        rate = 0
        progress = nil
    }

    /// Derives the rate from a later reading. A count that has fallen belongs to a new queue or
    /// owner, and gives no rate.
    package mutating func measure(until later: Progress?) {
        guard let progress, let later, later.count >= progress.count, later.at > progress.at
        else { return }
        let seconds = Double(later.at.nanoseconds(since: progress.at)) / 1e9
        let perSecond = Double(later.count - progress.count) / seconds + later.directRate
        rate = (perSecond * 10).rounded() / 10
        guard later.count == progress.count, blocker == nil, let age = oldestAgeSeconds,
            age >= ConsumerLimits.stalledSeconds
        else { return }
        blocker = .stalled
    }

    /// Within a kind, an unknown backlog comes first, then what is blocked, then the largest
    /// backlog. Most sessions with a backlog are offline, so they go by size alone.
    func precedes(_ other: Consumer) -> Bool {
        guard rank == other.rank else { return rank.lexicographicallyPrecedes(other.rank) }
        return (id.tenant.text, id.name, id.filter ?? "")
            < (other.id.tenant.text, other.id.name, other.id.filter ?? "")
    }

    private var rank: [Int] {
        [
            Kind.allCases.firstIndex(of: id.kind) ?? 0, backlog == nil ? 0 : 1,
            blocker == nil || id.kind == .session ? 1 : 0, -(backlog ?? 0),
        ]
    }
}
