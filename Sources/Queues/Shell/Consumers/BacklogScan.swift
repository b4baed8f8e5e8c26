import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Finds the longest queues in all ranges of the inbox store. It blocks its thread.
///
/// A range examines a bounded number of records for each query, and the scans of a node take
/// turns, so that together they use at most one processor. A scan keeps only the longest queues so
/// far, and ends after `ConsumerLimits.scanTime`.
struct BacklogScan {

    /// The longest first.
    private var entries: [BacklogPage.Entry] = []
    /// It has no consumers.
    private(set) var gaps = ConsumerList()
    private let subject: String

    var names: [AdminSessionName] {
        entries.compactMap { entry in
            TenantName(String(decoding: entry.name.tenant, as: UTF8.self)).map {
                AdminSessionName(tenant: $0, clientID: entry.name.clientID)
            }
        }
    }

    init(ofGroups: Bool, _ selection: ConsumerSelection, _ channel: NodeChannel) {
        subject = ofGroups ? "groups that are not declared" : "persistent sessions"
        guard let ranges = try? channel.call({ $0.status($1) }).ranges else {
            warn("the node is starting or overloaded")
            return
        }
        let query = BacklogQuery(
            tenant: selection.tenant?.bytes ?? [], isOfGroups: ofGroups,
            limit: UInt16(clamping: selection.limit))
        run(query, for: selection.tenant ?? .standard, ranges, channel)
    }

    private mutating func run(
        _ first: BacklogQuery, for tenant: TenantName, _ ranges: [AdminRange],
        _ channel: NodeChannel
    ) {
        let deadline = channel.now + ConsumerLimits.scanTime
        var query = first
        var next: UInt16? = 0
        while let bucket = next {
            guard channel.now < deadline else { return warn("the search took too long") }
            query.firstBucket = bucket
            let range = ranges.first {
                $0.id.store == .inbox && InboxKeys.buckets(in: $0.bounds).contains(Int(bucket))
            }
            if range?.hasMajority != false, let page = Self.page(query, for: tenant, channel) {
                add(page, limit: Int(query.limit))
                next = page.nextBucket
            } else {
                warn("\(range?.name ?? "a range") does not respond")
                next = range.flatMap {
                    UInt16(exactly: InboxKeys.buckets(in: $0.bounds).upperBound)
                }
            }
        }
    }

    private static func page(_ query: BacklogQuery, for tenant: TenantName, _ channel: NodeChannel)
        -> BacklogPage?
    {
        let request = DataRequest.inboxQuery(
            key: InboxKeys.bucketStart(query.firstBucket), query: InboxQuery.backlogs(query).encoded
        )
        let response = channel.scanTurns.take(for: tenant) { channel.ask(.data(request)) }
        return response.bytes.flatMap(BacklogPage.decode)
    }

    private mutating func add(_ page: BacklogPage, limit: Int) {
        entries += page.entries
        entries.sort { $0.messages > $1.messages }
        if page.isTruncated || entries.count > limit { gaps.isTruncated = true }
        entries = Array(entries.prefix(limit))
    }

    private mutating func warn(_ reason: String) {
        gaps.warnings.append("\(subject) may be missing: \(reason)")
    }
}
