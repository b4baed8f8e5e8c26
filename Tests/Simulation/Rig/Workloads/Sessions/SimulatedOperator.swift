import Base
import MQTT
import NodeAPI

private let tenant = WorkloadKind.sessions.tenant

/// Simulates an operator. During faults it sends admin requests that query nodes, publish messages
/// and disconnect clients.
/// At the end it checks that every node can list every session.
final class SimulatedOperator {
    private struct PendingRequest {
        var ticket: UInt64
        var worker: Int
        var step: Int
        /// The restart count of the worker's node. A restarted node has forgotten the request.
        var restartCount: Int
        /// The payload, if the request is a publish.
        var payload: String?
    }

    /// The request timeout, in steps.
    private static let patience = 4_000

    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    private var pendingRequest: PendingRequest?
    private var published = 0

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
    }

    var isSettled: Bool { pendingRequest == nil }

    func act(
        _ step: Int, _ actors: [SimulatedActor], isQuiet: Bool, _ random: inout SeededRandom,
        _ journal: inout Journal
    ) {
        if let pendingRequest {
            guard let response = admin.respond(pendingRequest.ticket, by: pendingRequest.worker)
            else {
                if pendingRequest.step + Self.patience < step
                    || pendingRequest.restartCount != rig.restartCount(of: pendingRequest.worker)
                {
                    self.pendingRequest = nil
                }
                return
            }
            self.pendingRequest = nil
            if let payload = pendingRequest.payload, response == .published(.delivered) {
                journal.recordAcknowledged(payload, at: step)
            }
            let value = admin.value(pendingRequest.ticket, by: pendingRequest.worker)
            if let session = value as? AdminSession { follow(session, step, &random) }
        } else if !isQuiet, random.chance(percent: 2) {
            begin(step, actors, &random, &journal)
        }
    }

    private func post(
        _ request: NodeRequest, _ step: Int, at rigWorker: Int? = nil, payload: String? = nil,
        _ random: inout SeededRandom
    ) {
        // Workers on the same node are addressed directly.
        var asked = random.below(rig.rigWorkers.count)
        if let rigWorker, rig.options.isSameNode(asked, rigWorker) { asked = rigWorker }
        guard rig.isServing(asked / rig.options.workers) else { return }
        let ticket = admin.post(request, to: rigWorker ?? asked, at: asked)
        pendingRequest = PendingRequest(
            ticket: ticket, worker: asked, step: step, restartCount: rig.restartCount(of: asked),
            payload: payload)
    }

    private func call<Value>(
        _ step: Int, _ random: inout SeededRandom, _ body: @escaping RigAdminClient.Call<Value>
    ) {
        let worker = random.below(rig.rigWorkers.count)
        guard rig.isServing(worker / rig.options.workers) else { return }
        pendingRequest = PendingRequest(
            ticket: admin.post(to: worker, body), worker: worker, step: step,
            restartCount: rig.restartCount(of: worker))
    }

    private func begin(
        _ step: Int, _ actors: [SimulatedActor], _ random: inout SeededRandom,
        _ journal: inout Journal
    ) {
        var list = AdminList(tenant: tenant)
        list.limit = 1 + random.below(20)
        let somebody = AdminSessionName(
            tenant: tenant,
            clientID: Array(actors[random.below(actors.count)].client.clientID.utf8))
        switch random.below(8) {
        case 0, 1, 2:
            published += 1
            let topic = "t/\(random.below(3))"
            let payload = "operator-\(published) \(topic) 1 0"
            journal.recordSent(payload, topic: topic, qos: .atLeastOnce, step: step, connection: 1)
            var message = AdminMessage(topic: Array(world.fullName(topic, in: tenant).utf8))
            message.qos = .atLeastOnce
            message.payload = Array(payload.utf8)
            post(
                .publish(AdminPublish(tenant: tenant, message: message)), step, payload: payload,
                &random)
        case 3: call(step, &random) { $0.storedSessions(list, $1) }
        case 4:
            post(.connectedSessions(list), step, at: random.below(rig.rigWorkers.count), &random)
        case 5: call(step, &random) { $0.subscriptions(somebody, skip: 0, $1) }
        case 6: post(.snapshot, step, &random)
        default: call(step, &random) { $0.session(somebody, $1) }
        }
    }

    /// Follows up with a request that only the worker that owns the connection can serve.
    private func follow(
        _ session: AdminSession, _ step: Int, _ random: inout SeededRandom
    ) {
        guard let owner = session.owner,
            let rigWorker = rig.rigWorkers.firstIndex(where: { $0.worker.address == owner.address })
        else { return }
        let name = AdminConnectionName(
            session: AdminSessionName(tenant: tenant, clientID: session.clientID),
            token: owner.token)
        let isMember = session.clientID.starts(with: Array("steady".utf8))
        switch random.below(3) {
        case 0 where !isMember: post(.disconnect(name), step, at: rigWorker, &random)
        case 1: post(.connectionSubscriptions(name, skip: 0), step, at: rigWorker, &random)
        default: post(.connection(name), step, at: rigWorker, &random)
        }
    }

    /// Checks that the session lists, requested through each node, contain exactly these clients
    /// and show them online.
    func verify(_ clients: [(client: RigClient, isStored: Bool)]) {
        let workers = rig.options.workers
        for node in 0..<rig.options.nodes {
            let stored = pages { list in
                self.world.call(worker: node * workers) { $0.storedSessions(list, $1) }.value
            }
            var connected: [AdminSession] = []
            for other in 0..<rig.options.nodes {
                connected += pages { list in
                    let worker = AdminWorkerCursor(list.cursor).map { Int($0.worker.rawValue) } ?? 0
                    return self.world.ask(
                        .connectedSessions(list), worker: other * workers + worker,
                        at: other == node ? nil : node * workers)?.sessionPage
                }
            }
            compare(stored, clients.filter(\.isStored).map(\.client), "stored", node)
            compare(
                connected, clients.filter { !$0.isStored }.map(\.client), "connected", node)
        }
    }

    private func pages(_ ask: (AdminList) -> AdminSessionPage?) -> [AdminSession] {
        var list = AdminList(tenant: tenant)
        list.limit = 7
        return RigAdminClient.pages(of: list, ask)
    }

    private func compare(
        _ found: [AdminSession], _ clients: [RigClient], _ kind: String, _ node: Int
    ) {
        let names = found.map { String(decoding: $0.clientID, as: UTF8.self) }.sorted()
        let wanted = clients.map(\.clientID).sorted()
        if names != wanted {
            let missing = wanted.filter { !names.contains($0) }
            let others = names.enumerated().filter { position, name in
                !wanted.contains(name) || names[..<position].contains(name)
            }.map(\.element)
            world.fail(
                "node \(node + 1) lists \(names.count) \(kind) sessions of \(wanted.count), "
                    + "not \(missing), but \(others)")
        }
        for session in found where !session.isOnline {
            world.fail("\(String(decoding: session.clientID, as: UTF8.self)) is listed offline")
        }
    }
}
