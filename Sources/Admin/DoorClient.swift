import Base
import Broker
import NIOCore
import Policy

/// Asks a node's query door from asynchronous code, with a time limit.
struct DoorClient: Sendable {
    let door: QueryDoor
    let eventLoop: any EventLoop
    /// When the request must be answered.
    let deadline: NIODeadline
    /// How long a worker may take to say how it is.
    let healthTime: Duration

    /// The answer; `unknown` if none came in time.
    func ask(
        _ request: DoorRequest, _ target: QueryDoor.Target, within limit: Duration? = nil
    ) async -> DoorAnswer {
        let wait = DoorWait()
        return await withCheckedContinuation { continuation in
            wait.begin(continuation)
            let end = limit.map { .now() + .nanoseconds($0.nanoseconds) } ?? deadline
            let ticket = Guarded<UInt64?>(nil)
            let timer = eventLoop.scheduleTask(deadline: min(end, deadline)) { [door] in
                if let ticket = ticket.withLock({ $0 }) { door.giveUp(ticket) }
                wait.end(.refused(.unknown))
            }
            let asked = door.ask(request, target) { answer in
                timer.cancel()
                wait.end(answer)
            }
            ticket.withLock { $0 = asked }
        }
    }

    /// Asks, and throws what was refused as a problem.
    func demand(
        _ request: DoorRequest, _ target: QueryDoor.Target = .any(0)
    ) async throws(Problem) -> DoorAnswer {
        let answer = await ask(request, target)
        if case .refused(let refusal) = answer { throw Problem(refusal, of: request) }
        return answer
    }

    /// Asks every worker at once how it is; answers in their order.
    func askAll(_ request: DoorRequest) async -> [(place: Place, answer: DoorAnswer)] {
        let places = door.places
        let answers = await withTaskGroup(of: (Int, DoorAnswer).self) { group in
            for (index, place) in places.enumerated() {
                group.addTask { (index, await ask(request, .place(place), within: healthTime)) }
            }
            var answers = [DoorAnswer](repeating: .refused(.unknown), count: places.count)
            for await (index, answer) in group { answers[index] = answer }
            return answers
        }
        return Array(zip(places, answers)).map { ($0, $1) }
    }
}

/// A continuation that is resumed once, by whoever comes first.
private final class DoorWait: Sendable {
    private let continuation = Guarded<CheckedContinuation<DoorAnswer, Never>?>(nil)

    func begin(_ continuation: CheckedContinuation<DoorAnswer, Never>) {
        self.continuation.withLock { $0 = continuation }
    }

    func end(_ answer: DoorAnswer) {
        let waiting = continuation.withLock { waiting in
            defer { waiting = nil }
            return waiting
        }
        waiting?.resume(returning: answer)
    }
}

extension Problem {
    /// What a refusal of the door is in HTTP.
    init(_ refusal: DoorRefusal) {
        let code = "\(refusal)"
        switch refusal {
        case .malformed:
            self.init(.badRequest, code, "the request or its cursor could not be understood")
        case .notFound: self.init(.notFound, code, "not found")
        case .moved:
            self.init(.conflict, code, "the session's connection has changed meanwhile: try again")
        case .busy: self = .busy
        case .unavailable:
            self =
                Problem(.serviceUnavailable, code, "a part of the store does not answer")
                .retryAfterOneSecond
        case .unknown:
            self.init(
                .gatewayTimeout, code,
                "no answer came in time: whether anything was done is not known")
        case .stopped: self.init(.serviceUnavailable, code, "the node is stopping")
        case .starting: self.init(.serviceUnavailable, code, "the node is starting")
        case .nodeAlive:
            self.init(.conflict, code, "the node is alive; use `node leave`, not `node evict`")
        case .nodeDead:
            self.init(
                .conflict, code, "the node is down; use `node evict`, not `node leave`")
        case .nodeLast: self.init(.conflict, code, "no other living node would be left to serve")
        case .clusterExists:
            self.init(
                .conflict, code,
                "the node belongs to a cluster already, or founds one with cluster.nodes")
        case .nodeNeeded:
            self.init(
                .conflict, code,
                "a range has no majority without the node: start it again, or, if its disk is "
                    + "lost, give up what only it had with POST /api/v1/cluster/recover")
        case .tenantUnknown:
            self.init(
                .notFound, code, "the tenant is not configured, and tenancy.unknown is refuse")
        case .topicInvalid:
            self.init(
                .unprocessableContent, code,
                "the topic is empty, too long, has wildcards, or is below $SYS, $share or $oshare")
        case .filterInvalid:
            self.init(.unprocessableContent, code, "the topic filter is not allowed")
        case .propertyInvalid:
            self.init(.unprocessableContent, code, "a property of the message is not allowed")
        case .payloadFormatInvalid:
            self.init(.unprocessableContent, code, "the payload is not UTF-8")
        case .qosNotSupported: self = .forbidden(code, by: "MaximumQoS")
        case .retainNotSupported: self = .forbidden(code, by: "RetainEnabled")
        case .wildcardsNotSupported: self = .forbidden(code, by: "WildcardSubscriptionEnabled")
        case .sharesNotSupported: self = .forbidden(code, by: "SharedSubscriptionEnabled")
        case .subscriptionIDsNotSupported:
            self = .forbidden(code, by: "SubscriptionIdentifierEnabled")
        case .quotaExceeded: self = .quota("a quota of the tenant or the session is used up")
        case .sessionFiltersFull:
            self = .quota("the session has as many subscriptions as MaxTopicFiltersPerInbox allows")
        case .groupFull:
            self = .quota("the shared group has as many members as MaxSharedGroupMembers allows")
        case .storageFull:
            self = .quota("too little storage is left (limits.diskReserve or limits.memory)")
        case .tooLarge: self.init(.contentTooLarge, code, "the message is too large")
        }
    }

    private static func forbidden(_ code: String, by setting: String) -> Problem {
        Problem(.unprocessableContent, code, "the tenant's setting \(setting) does not allow it")
    }
}
