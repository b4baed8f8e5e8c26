import APIModel
import Admin
import Base
import NodeAPI
import Policy
import Queues

/// The endpoint that lists groups, sinks, stream readers and the sessions with the largest
/// backlogs. It reads all kinds at the same time, and each twice, which gives the rates.
enum ConsumerEndpoint {
    static let routes = [
        Route(
            "GET /api/v1/consumers?tenant&allTenants&kind&name&stream&limit", .viewer, .tenant, list
        )
    ]

    /// Where consumers are found.
    private enum Source: CaseIterable {
        case groups, sinks, readers, persistentSessions, cleanSessions

        var kind: Consumer.Kind {
            switch self {
            case .groups: .group
            case .sinks: .sink
            case .readers: .reader
            case .persistentSessions, .cleanSessions: .session
            }
        }
    }

    /// A group's record has a client ID of one more byte than its name.
    private static let nameBytesMax = Int(UInt16.max) - 1

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<ConsumerListBody> {
        let selection = try selection(request)
        let kind = try kind(request)
        let sources = Source.allCases.filter { kind == nil || kind == $0.kind }
        let parts = try await request.client.map(sources) { source throws(Problem) in
            try await read(source, selection, request)
        }
        var list = ConsumerList()
        for part in parts { list.add(part) }
        list.trim(to: selection.limit)
        return .json(ConsumerListBody(list))
    }

    private static func selection(_ request: AdminRequest) throws(Problem) -> ConsumerSelection {
        let isOfAll = try request.wantsAllTenants(without: "name", "stream")
        var selection = ConsumerSelection(
            tenant: isOfAll ? nil : try request.tenant(), limit: try request.limit())
        for name in ["name", "stream"] {
            guard let text = request.query(name), !(1...nameBytesMax).contains(text.utf8.count)
            else { continue }
            throw .badRequest("queryInvalid", "'\(name)' must have 1 to \(nameBytesMax) bytes")
        }
        selection.name = request.query("name")
        selection.stream = request.query("stream")
        return selection
    }

    private static func kind(_ request: AdminRequest) throws(Problem) -> Consumer.Kind? {
        let hasStream = request.query("stream") != nil
        guard let text = request.query("kind") else { return hasStream ? .reader : nil }
        guard let kind = Consumer.Kind(rawValue: text) else {
            throw .badRequest("queryInvalid", "'kind' must be group, sink, reader or session")
        }
        guard kind == .reader || !hasStream else {
            throw .badRequest("queryInvalid", "'stream' selects readers, so 'kind' must be reader")
        }
        return kind
    }

    private static func read(
        _ source: Source, _ selection: ConsumerSelection, _ request: AdminRequest
    ) async throws(Problem) -> ConsumerList {
        switch source {
        case .groups: try await survey(selection, request) { $0.groups() }
        case .readers: try await survey(selection, request) { $0.readers() }
        case .persistentSessions: try await survey(selection, request) { $0.sessions() }
        case .sinks: try await SinkConsumers.list(selection, request)
        case .cleanSessions: try await CleanSessionConsumers.list(selection, request)
        }
    }

    private static func survey(
        _ selection: ConsumerSelection, _ request: AdminRequest,
        _ body: @escaping @Sendable (ConsumerSurvey) -> ConsumerList
    ) async throws(Problem) -> ConsumerList {
        do {
            return try await NodeChannel.run(on: request.client.adminGateway) {
                body(ConsumerSurvey(selection, $0))
            }
        } catch {
            throw Problem(error)
        }
    }

}
