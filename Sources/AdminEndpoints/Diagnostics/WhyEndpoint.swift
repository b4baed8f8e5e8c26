import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// The endpoint that explains whether a client can connect or would receive a message, and what was
/// dropped.
enum WhyEndpoint {
    static let routes = [Route("GET /api/v1/why?\(WhyQuery.parameters)", .viewer, .tenant, explain)]

    /// How long a drop casts doubt on the next message of its topic.
    private static let doubtMinutes: UInt64 = 10
    /// These say nothing about the next message.
    private static let harmlessReasons: [DropReason] = [
        .noLocal, .sessionClosed, .retainRefused, .willSuppressed,
    ]

    static func explain(_ request: AdminRequest) async throws(Problem) -> Output<ExplanationBody> {
        let query = try WhyQuery(request)
        var prediction = DeliveryPrediction(query, request)
        try await prediction.run()
        var (findings, missing) = (prediction.findings, ClusterResponses())
        var body = ExplanationBody(query.receiver, topic: query.topic, prediction.subscription)
        if query.sink == nil {
            let diagnosis = try await ConnectDiagnosis(query, prediction.session, request)
            findings += diagnosis.findings
            missing = diagnosis.responses
            body.refusals = missing.refusals.prefix(DiagnosticLimits.dropsShown).map {
                RefusalBody($0, of: missing.origin($1))
            }
        }
        if query.topic.isEmpty {
            (body.verdict, body.summary) = ConnectDiagnosis.verdict(findings, missing)
        } else {
            findings += try await SinkPrediction.findings(query, request)
            findings += StreamPrediction.findings(query, request)
            let publisher = query.publisher?.clientID ?? []
            let responses = try await request.client.askEveryWorker(
                .drops(query.receiver, topic: query.topic, publisher: publisher))
            missing.addMissingNodes(of: responses)
            findings += doubts(responses.drops.map(\.drop), query, request.wallTime)
            body.drops = drops(responses)
            (body.verdict, body.summary) = verdict(
                findings, for: query.sink == nil ? "client" : "sink")
            (body.qos, body.size) = (query.qos.rawValue, query.payloadBytes)
            body.assumption = query.assumption
        }
        body.findings = findings.map(FindingBody.init)
        body.gaps = Inline(missing.gaps)
        return .json(body)
    }

    private static func verdict(_ findings: [Finding], for receiver: String) -> (
        verdict: String, summary: String
    ) {
        let strongest = findings.map(\.effect).max { $0.rawValue < $1.rawValue }
        return switch strongest ?? .none {
        case .none: ("delivered", "Yes: the \(receiver) would receive this message now.")
        case .delays: ("queued", "Later: the message would be queued for the \(receiver).")
        case .mayPrevent: ("possible", "Maybe: the \(receiver) might not receive this message.")
        case .prevents: ("notDelivered", "No: the \(receiver) would not receive this message.")
        }
    }

    /// The real messages of a topic may differ from the imagined one, so their drops count too.
    /// `drops` are sorted, newest first.
    private static func doubts(_ drops: [RecentDrop], _ query: WhyQuery, _ now: WallTime)
        -> [Finding]
    {
        let (receiver, topic) = (
            String(shortening: query.receiver.clientID), String(shortening: query.topic)
        )
        let publisher = query.publisher.map { String(shortening: $0.clientID) }
        let newest = drops.first { drop in
            guard drop.mayConcernTopic, !harmlessReasons.contains(drop.reason),
                drop.lastAt + doubtMinutes * 60_000 > now.milliseconds
            else { return false }
            if drop.isOfSubscriber { return drop.clientID == receiver }
            return drop.topic == topic && drop.clientID == publisher ?? drop.clientID
        }
        guard let newest else { return [] }
        let messages = newest.topic == topic ? "Messages on this topic" : "Messages for it"
        let text = "\(messages) were dropped in the last \(doubtMinutes) minutes: \(newest.cause)."
        return [Finding("recentDrops", .mayPrevent, text)]
    }

    private static func drops(_ responses: ClusterResponses) -> [RecentDropBody] {
        responses.drops.sorted { $0.drop.isMoreRelevant(than: $1.drop) }
            .prefix(DiagnosticLimits.dropsShown).sorted { $0.drop.lastAt > $1.drop.lastAt }
            .map { RecentDropBody($0, of: responses.origin($1)) }
    }
}
