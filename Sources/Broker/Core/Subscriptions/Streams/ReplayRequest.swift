import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// One filter of a SUBSCRIBE that reads a stream, from its validation until SUBACK.
final class ReplayRequest {
    struct Refusal: Error {
        let text: String
    }

    let filter: ReplayFilter
    let layout: StreamLayout
    let start: StreamStart
    /// The next offset of each partition that the filter needs, as their responses arrive.
    var ends: [UInt64]
    var openQueries = 0
    var cursor: StreamCursor?

    /// `offset` is the user property `stream-offset`.
    init(
        _ filter: ReplayFilter, offset: String?, in tenant: TenantName,
        _ configuration: StoredConfiguration, now: WallTime
    ) throws(Refusal) {
        guard let stream = configuration.stream(filter.name, in: tenant)?.record, !stream.isDeleted
        else {
            throw Refusal(text: "the tenant has no such stream; see `apus ctl streams list`")
        }
        let microseconds = filter.start == nil ? offset.flatMap { UInt64($0) } : nil
        guard
            let start = microseconds.map({ .since(WallTime(milliseconds: $0 / 1_000)) })
                ?? StreamStart(filter.start ?? offset ?? "latest", in: stream, now: now)
        else { throw Refusal(text: "the start must be " + StreamStart.forms) }
        (self.filter, self.start, layout) = (filter, start, stream.layout)
        ends = Array(repeating: .max, count: stream.partitions)
    }

    var partitions: [Int] {
        layout.onlyKey(of: filter.inner).map { [$0.partition] } ?? Array(ends.indices)
    }
}
