import Base
import MQTT
import NodeAPI
import Policy

/// Counts the traffic of each topic on one worker, while a `topics top` runs.
final class TopicSurvey {
    let query: TopicQuery
    private let startedAt: Instant
    private let hash: TableHash
    private let group: [ArraySlice<UInt8>]
    private var table = HeaviestTable<TopicPage.Row>()
    private var total = Traffic()
    /// The name of the row that is being counted.
    private var name = ByteWriter()

    init(_ query: TopicQuery, hash: TableHash, now: Instant) {
        self.query = query
        self.hash = hash
        startedAt = now
        group = query.group.isEmpty ? [] : TopicCoverage.levels(of: query.group)
    }

    /// Whether its caller has given up.
    func isAbandoned(at now: Instant) -> Bool { startedAt + TopicQuery.lifetime < now }

    func count(
        _ traffic: Traffic, on topic: UnsafeRawBufferPointer, of tenant: TenantSlot,
        _ tenantName: TenantName
    ) {
        total.add(traffic)
        let weight = traffic[query.counter]
        let shown = writeGrouped(topic) ? name.bytes : topic
        let key = hash.hash(shown, salt: UInt64(tenant.index))
        table.add(weight, to: key) {
            TopicPage.Row(tenant: tenantName.text, topic: String(shortening: shown))
        } _: {
            $0.traffic.add(traffic)
        }
    }

    /// Writes the topic with the group's `+` and `#` in place of its levels. Returns false if the
    /// topic does not have the group's form, and so keeps a row of its own.
    private func writeGrouped(_ topic: UnsafeRawBufferPointer) -> Bool {
        name.removeAll()
        let bytes = RawSpan(_unsafeBytes: topic)
        var levels = TopicLevels(ByteRange(whole: bytes))
        for (position, wanted) in group.enumerated() {
            if position > 0 { name.append(UInt8(ascii: "/")) }
            let mark = wanted.count == 1 ? wanted.first : nil
            if mark == UInt8(ascii: "#") {
                name.append(UInt8(ascii: "#"))
                return true
            }
            guard let range = levels.next(bytes)?.range else { return false }
            if mark == UInt8(ascii: "+") {
                name.append(UInt8(ascii: "+"))
            } else if mark == UInt8(ascii: "*") || wanted.elementsEqual(topic[range]) {
                name.append(UnsafeRawBufferPointer(rebasing: topic[range]))
            } else {
                return false
            }
        }
        return levels.next(bytes) == nil
    }

    func page(at now: Instant) -> TopicPage {
        TopicPage(
            rows: table.values, total: total, error: table.error,
            milliseconds: now.nanoseconds(since: startedAt) / 1_000_000)
    }
}
