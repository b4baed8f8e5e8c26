import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// The messages of a stream, and series of their numbers.
extension StreamEndpoint {
    /// A page ends with the message that passes this size.
    private static let pageBytes = 4 << 20
    /// Longer than any stream, and small enough to convert to an integer.
    private static let stepMillisecondsMax = 1e15

    static func messages(_ request: AdminRequest) async throws(Problem) -> Output<
        StreamMessagePageBody
    > {
        var query = try query(request)
        guard [nil, "oldest", "newest"].contains(request.query("order")) else {
            throw invalid("order", "oldest or newest")
        }
        query.isNewestFirst = request.query("order") == "newest"
        query.messagesMax = try request.limit()
        let record = try find(request).record
        return try await request.respondWithMessages { [query] () async throws(Problem) in
            try await run(request) { try page(query, of: record, $0) }
        } body: {
            $0
        }
    }

    private static func page(
        _ query: StreamSearch.Query, of record: StoredStream, _ administration: StreamAdministration
    ) throws -> (value: StreamMessagePageBody, byteCount: Int) {
        var search = try StreamSearch(query, in: record, administration)
        var items: [StreamMessageBody] = []
        var bytes = 0
        while items.count < query.messagesMax, bytes < pageBytes, let found = try search.next() {
            items.append(StreamMessageBody(found))
            bytes += found.message.byteCount
        }
        let page = StreamMessagePageBody(items: items, gap: search.hasGap, cursor: search.cursor)
        return (page, bytes)
    }

    static func series(_ request: AdminRequest) async throws(Problem) -> Output<StreamSeriesBody> {
        var query = try query(request)
        let start = (request.query("start") ?? "1h").trimmingPrefix("since=")
        guard let since = WallTime(moment: String(start), now: request.wallTime) else {
            throw invalid("start", momentForms)
        }
        query.start = "\(since.milliseconds)"
        query.until = query.until ?? request.wallTime.advanced(bySeconds: 1)
        let field: NumericField
        do { field = try NumericField(request.query("field") ?? "payload") } catch {
            throw invalid("field", "a field such as payload.temperature, but it \(error.problem)")
        }
        let step = request.query("step").map {
            UInt64(
                min(max((Units.duration($0) ?? .zero) / .milliseconds(1), 0), stepMillisecondsMax))
        }
        let record = try find(request).record
        let page = try await run(request) { [query] administration -> StreamSeriesBody? in
            var search = try StreamSearch(query, in: record, administration)
            guard var series = StreamSeries(search.times, step: step) else { return nil }
            while let message = try search.next()?.message {
                if let value = field.value(in: message) {
                    series.add(value, at: message.time.milliseconds)
                }
            }
            return StreamSeriesBody(series, search)
        }
        guard let page else {
            throw invalid(
                "step",
                "a duration such as 5m that divides the time into at most "
                    + "\(StreamSeries.stepsMax) steps"
            )
        }
        return .json(page)
    }

    private static func query(_ request: AdminRequest) throws(Problem) -> StreamSearch.Query {
        var query = StreamSearch.Query()
        if let filter = request.query("filter") {
            query.filter = Array(filter.utf8)
            let parsed = query.filter.withRawSpan {
                try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
            }
            guard let parsed, parsed.share == .none else {
                throw invalid("filter", "a topic filter; in a URL, write + as %2B and # as %23")
            }
        }
        query.until = request.query("until").flatMap { WallTime(moment: $0, now: request.wallTime) }
        guard query.until != nil || request.query("until") == nil else {
            throw invalid("until", momentForms)
        }
        query.start = request.query("start") ?? query.start
        query.cursor = request.query("cursor")
        return query
    }

    private static func invalid(_ name: String, _ valid: String) -> Problem {
        .badRequest("queryInvalid", "'\(name)' must be \(valid)")
    }

}
