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
    /// Filled in as the responses of the partitions arrive.
    var bounds: StreamBounds
    var openQueries = 0
    /// How often each partition has asked for the check of its position to be repeated.
    var repeatedChecks: [Int: Int] = [:]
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
        self.filter = filter
        bounds = StreamBounds(stream.layout, at: start)
    }

    var partitions: [Int] {
        bounds.layout.onlyKey(of: filter.inner).map { [$0.partition] } ?? Array(bounds.ends.indices)
    }

    /// Whether this continues a persistent session's other replay. A client that resumes by
    /// position writes a new filter each time, and must not collect replays.
    func continues(_ other: ReplayFilter) -> Bool {
        guard case .after = bounds.start, filter.start != nil, other.start != nil else {
            return false
        }
        return other.name == filter.name && other.inner == filter.inner
            && other.showsPosition == filter.showsPosition && other.start != filter.start
    }
}
