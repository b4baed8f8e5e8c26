import Base
import Dist
import Inbox
import Policy

/// Names a queue with the bytes of a route plan. Its pointers are valid as long as that plan is.
struct QueueName {
    let tenant: TenantSlot
    /// The client ID of a session, or the name of a group.
    let name: UnsafeRawBufferPointer
    /// A group's filter. It is empty for a session.
    let filter: UnsafeRawBufferPointer
    /// A session's incarnation, or a group's number of members. A shortcut holds for one value.
    let version: UInt64

    init(_ tenant: TenantSlot, clientID: UnsafeRawBufferPointer, incarnation: UInt64) {
        self.tenant = tenant
        name = clientID
        filter = UnsafeRawBufferPointer(start: nil, count: 0)
        version = incarnation
    }

    init(_ tenant: TenantSlot, _ group: PlanGroup, _ plan: RoutePlan) {
        self.tenant = tenant
        name = plan.string(group.name)
        filter = plan.string(group.filter)
        version = UInt64(group.memberCount)
    }

    func key(_ hash: TableHash) -> UInt64 {
        let key = hash.hash(name, salt: UInt64(tenant.index))
        return filter.isEmpty ? key : hash.hash(filter, salt: key)
    }
}

/// What a publisher's worker knows about the connections that read one queue.
///
/// ```
///   closed ──query──> has ways ──every way has its invitation──> open
///     ^                  │                                        │
///     └──────────────────┴──── no connection, no invitation, or a message is handed back
/// ```
/// Owned by a `ShortcutTable`, which keeps it while it has open legs.
final class Shortcut {
    /// One connection, under one invitation.
    final class Way {
        let number: UInt64
        var connection: ShortcutResponse.Connection
        /// Zero until the connection's worker has responded.
        var invitation: UInt64 = 0
        /// Whether the shortcut still has it.
        var isCurrent = true
        var openLegs = 0
        /// When it last got a response, or the first of its open legs.
        var progressAt = Instant.zero

        init(number: UInt64, _ connection: ShortcutResponse.Connection) {
            self.number = number
            self.connection = connection
        }
    }

    let key: UInt64
    let tenant: TenantSlot
    let queue: SessionName
    private let name: [UInt8]
    private let filter: [UInt8]
    var version: UInt64
    private(set) var ways: [Way] = []
    private(set) var isOpen = false
    /// The number of the query that has named the ways. See `ShortcutTable.queryCount`.
    private(set) var queryNumber: UInt64 = 0
    private var turn = 0

    var pace = ShortcutPace()
    var openLegs = 0
    var rate: DirectRate
    /// When the queue last had a message that might have gone directly.
    var wantedAt: Instant
    var queriedAt = Instant.zero
    var isQuerying = false
    /// Whether the timer is set for a publisher that needs a newer query.
    var isRefreshDue = false
    var timer = TimerID.none
    /// The keys of the publish lines that wait for the query.
    var heldLines: [UInt64] = []

    init(_ name: QueueName, key: UInt64, tenantName: [UInt8], now: Instant) {
        self.key = key
        tenant = name.tenant
        self.name = Array(name.name)
        filter = Array(name.filter)
        version = name.version
        queue = SessionName(
            tenant: tenantName,
            clientID: filter.isEmpty
                ? self.name : InboxKeys.groupID(share: "$share", group: self.name, filter: filter))
        rate = DirectRate(now: now)
        wantedAt = now
    }

    var isOfGroup: Bool { !filter.isEmpty }

    func isNamed(_ other: QueueName) -> Bool {
        tenant == other.tenant && name.count == other.name.count
            && filter.count == other.filter.count
            && name.withUnsafeBytes { equalBytes($0, other.name) }
            && filter.withUnsafeBytes { equalBytes($0, other.filter) }
    }

    /// The way whose turn it is. The shortcut must be open.
    var nextWay: Way { ways[turn] }

    func endTurn(of way: Way) {
        if ways[turn] === way { turn = turn + 1 < ways.count ? turn + 1 : 0 }
    }

    /// Takes the response to a query. A connection that was known keeps its invitation.
    func update(
        _ connections: [ShortcutResponse.Connection], query: UInt64, number: () -> UInt64
    ) {
        let known = ways
        for way in known { way.isCurrent = false }
        ways = connections.map { connection in
            let way =
                known.first {
                    $0.connection.address == connection.address
                        && $0.connection.token == connection.token
                } ?? Way(number: number(), connection)
            way.connection = connection
            way.isCurrent = true
            return way
        }
        queryNumber = query
        if turn >= ways.count { turn = 0 }
        reviewInvitations()
    }

    func reviewInvitations() { isOpen = !ways.isEmpty && ways.allSatisfy { $0.invitation != 0 } }

    func close() { update([], query: 0) { 0 } }
}
