import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// Lists the tenants' queues with one ID that have messages. It asks all inbox ranges at once and
/// never waits, so a silent range delays only its own tenants.
///
/// Confined to the partition's thread. Each range has at most one request in flight.
struct BacklogListing {
    private let query: TenantBacklogQuery
    /// By the buckets that a range had when its first page was requested.
    private var requests: OpenRequests<Range<Int>>
    private var asked: Set<Range<Int>> = []
    /// The ranges that must be asked again as soon as they have responded.
    private var repeated: Set<Range<Int>> = []
    /// The ranges that have failed a request since they were last listed.
    private var silent: Set<Range<Int>> = []

    init(_ query: TenantBacklogQuery, _ channel: NodeChannel) {
        self.query = query
        requests = OpenRequests(channel)
    }

    var lastSentAt: Instant? { requests.lastSentAt }

    /// Whether requests for a queue would probably only wait for their timeout.
    func isSilent(_ queue: @autoclosure () -> AdminSessionName) -> Bool {
        guard !silent.isEmpty else { return false }
        let bucket = queue().bucket
        return silent.contains { $0.contains(bucket) }
    }

    mutating func recordSilence(of queue: AdminSessionName, among ranges: [Range<Int>]) {
        let bucket = queue.bucket
        silent.formUnion(ranges.filter { $0.contains(bucket) })
    }

    mutating func begin(in ranges: [Range<Int>]) {
        for buckets in ranges {
            if asked.insert(buckets).inserted {
                request(from: buckets.lowerBound, in: buckets)
            } else {
                repeated.insert(buckets)
            }
        }
    }

    /// Returns the queues that have been listed since the last call.
    mutating func takeListed() -> [TenantBacklog] {
        var listed: [TenantBacklog] = []
        for (buckets, result) in requests.takeEnded() {
            let page = result.flatMap(TenantBacklogPage.decode)
            listed += page?.entries ?? []
            if page != nil, !silent.isEmpty { silent = silent.filter { !$0.overlaps(buckets) } }
            if let next = page?.nextBucket, buckets.contains(Int(next)) {
                request(from: Int(next), in: buckets)
            } else if repeated.remove(buckets) != nil {
                request(from: buckets.lowerBound, in: buckets)
            } else {
                asked.remove(buckets)
            }
        }
        return listed
    }

    private mutating func request(from bucket: Int, in buckets: Range<Int>) {
        var page = query
        page.firstBucket = UInt16(clamping: bucket)
        requests.send(.tenantBacklogs(page), for: buckets)
    }
}

extension AdminSessionName {
    fileprivate var bucket: Int { Int(InboxKeys.bucket(tenant: tenant.bytes, clientID: clientID)) }
}
