import Base
import Broker
import Policy

/// The endpoint that explains whether a client would receive a message, and what was dropped.
enum WhyEndpoint {
    static let routes = [Route("GET", "/api/v1/why", role: .viewer, scope: .tenant, explain)]

    private struct Body: Encodable {
        let tenant, clientID, topic, verdict, summary: String
        let subscription: SubscriptionBody?
        let findings: [FindingBody]
        let drops: [DropBody]
        let unreachableNodes: [UInt64]
    }

    private struct FindingBody: Encodable {
        let code, effect, text: String
    }

    private struct DropBody: Encodable {
        let reason, role, text: String
        let count: Int
        let firstAt, lastAt, node: UInt64
        let clientID, topic: String?

        init(_ drop: RecentDrop, _ node: NodeID) {
            reason = drop.reason.name
            role = drop.isOfSubscriber ? "subscriber" : "publisher"
            count = drop.count
            firstAt = drop.firstAt
            lastAt = drop.lastAt
            self.node = node.rawValue
            clientID = drop.clientID.isEmpty ? nil : drop.clientID
            topic = drop.topic.isEmpty ? nil : drop.topic
            var words = [drop.count == 1 ? "1 message" : "\(drop.count) messages"]
            if let topic { words.append("on '\(topic)'") }
            if drop.hasOtherTopics { words.append("and other topics") }
            if let clientID {
                words.append("\(drop.isOfSubscriber ? "for" : "from") '\(clientID)'")
            }
            if clientID == nil, drop.isOfSubscriber { words.append("for unrecorded clients") }
            words.append(drop.count == 1 ? "was" : "were")
            text = "\(words.joined(separator: " ")) dropped: \(drop.cause)."
        }
    }

    static func explain(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let query = try WhyQuery(request)
        var prediction = DeliveryPrediction(query, request)
        try await prediction.run()
        let findings = prediction.findings + (try await SinkPrediction.findings(query, request))
        let responses = try await request.client.askEveryWorker(
            .drops(query.receiver, topic: query.topic, publisher: query.publisher?.clientID ?? []))
        let (verdict, summary) = verdict(findings, for: query.sink == nil ? "client" : "sink")
        let body = Body(
            tenant: query.receiver.tenant.text, clientID: query.receiver.clientID.text,
            topic: query.topic.text, verdict: verdict, summary: summary,
            subscription: prediction.subscription.map { SubscriptionBody($0) },
            findings: findings.map {
                FindingBody(code: $0.code, effect: "\($0.effect)", text: $0.text)
            },
            drops: drops(responses), unreachableNodes: responses.unreachable.sorted())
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

    private static func drops(_ responses: ClusterResponses) -> [DropBody] {
        var all: [(drop: RecentDrop, node: NodeID)] = []
        for case (let node, .drops(let drops)) in responses.outcomes {
            all += drops.map { ($0, node) }
        }
        return all.sorted { $0.drop.isMoreRelevant(than: $1.drop) }
            .prefix(DiagnosticLimits.dropsShown).sorted { $0.drop.lastAt > $1.drop.lastAt }
            .map { DropBody($0.drop, $0.node) }
    }
}
