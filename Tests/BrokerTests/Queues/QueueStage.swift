import Base
import Inbox
import KV
import NodeAPI
import Policy
import Queues
import Simulation
import Testing

/// Advances procedures step by step against a simulated cluster.
struct QueueStage {
    let stage: RigStage
    let admin: RigAdminClient

    init(change: (inout RigOptions) -> Void = { _ in }) throws {
        stage = try RigStage(workers: 3) {
            $0.nodes = 3
            $0.workers = 1
            $0.rangesPerStore = 2
            $0.versions = Array(repeating: .supported, count: 3)
            change(&$0)
        }
        admin = RigAdminClient(stage.rig)
        stage.pass([], for: .milliseconds(500))
    }

    var configuration: StoredConfiguration { stage.rig.configuration(of: 0).snapshot }

    func ask(_ request: NodeRequest) -> AdminResponse {
        defer { stage.pass([], for: .milliseconds(30)) }
        return admin.ask(request) ?? .refused(.unknown)
    }

    func query(_ queue: AdminSessionName, _ query: InboxQuery) -> [UInt8] {
        ask(.connector(.init(queue, .query(query.encoded)))).bytes ?? []
    }

    @discardableResult
    func store(_ record: some ManagedDefinition) throws -> StoredDefinition {
        _ = ask(.changeConfiguration([try StoredChange.put(record, if: .always)]))
        return try #require(record.stored(in: configuration))
    }

    func attach(_ queue: AdminSessionName, as epoch: UInt64) {
        let command = AttachCommand(
            session: queue.inboxName, principal: [], ownerEpoch: OwnerEpoch(epoch),
            address: stage.rig.rigWorkers[0].worker.address,
            connectionToken: ConnectorTicket.make(channel: 9, number: 0), cleanStart: false,
            expirySeconds: .max, limits: .unbounded)
        _ = ask(.connector(.init(queue, .command(InboxCommand.attach(command).encoded))))
    }

    /// Returns a word for each step but the queries. A silent queue's requests time out. `outdated`
    /// is the configuration of a node that lags behind until its first pause.
    @discardableResult
    func trace(
        _ procedure: some Procedure, steps: Int = 30, silent: AdminSessionName? = nil,
        outdated: StoredConfiguration? = nil
    ) -> String {
        var procedure = procedure
        var outdated = outdated
        var responses: [AdminResponse] = []
        var words: [String] = []
        for _ in 0..<30 where words.count < steps && words.last != "done" {
            switch procedure.advance(exchange(&responses, with: []), outdated ?? configuration) {
            case .done: words.append("done")
            case .pause:
                words.append("pause")
                outdated = nil
            case .send(let requests):
                if let word = requests.last.flatMap(Self.word) { words.append(word) }
                responses = requests.map {
                    guard case .connector(let one) = $0, one.queue == silent else { return ask($0) }
                    return .refused(.unknown)
                }
            }
        }
        return words.joined(separator: " ")
    }

    private static func word(for request: NodeRequest) -> String? {
        if case .changeConfiguration(let batch) = request {
            return batch.isEmpty ? "confirm" : "store"
        }
        guard case .connector(let one) = request else { return nil }
        if case .query = one.action { return nil }
        if case .subscribe = one.action { return "add" }
        if case .unsubscribe = one.action { return "drop" }
        return "change"
    }
}
