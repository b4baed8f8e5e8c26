import NodeAPI
import Policy
import Queues

/// What scripts do as operators and as clients. Each method waits.
extension World {
    private static let requestTime = 10_000
    /// One attempt of a purge works for this long.
    private static let purgeTime = Duration.seconds(5)

    private func anyServingNode() -> Int? {
        members.filter(rig.isServing).randomElement(using: &random)
    }

    /// Returns nil without a response. With `asked`, that worker forwards the request.
    func ask(_ request: NodeRequest, worker: Int? = nil, at asked: Int? = nil) -> AdminResponse? {
        guard let worker = worker ?? anyWorker() else { return nil }
        return wait(for: admin.post(request, to: worker, at: asked), by: asked ?? worker)
    }

    /// Like `ask`, for a call. The response is `done` or a refusal.
    @discardableResult
    func call<Value>(worker: Int? = nil, _ body: @escaping RigAdminClient.Call<Value>) -> (
        response: AdminResponse?, value: Value?
    ) {
        guard let worker = worker ?? anyWorker() else { return (nil, nil) }
        let ticket = admin.post(to: worker, body)
        return (wait(for: ticket, by: worker), admin.value(ticket, by: worker) as? Value)
    }

    private func anyWorker() -> Int? { anyServingNode().map { rig.anyWorker(of: $0, &random) } }

    private func wait(for ticket: UInt64, by worker: Int) -> AdminResponse? {
        let restarts = rig.restartCount(of: worker)
        wait(Self.requestTime) {
            admin.respond(ticket, by: worker) != nil || rig.restartCount(of: worker) != restarts
        }
        return admin.respond(ticket, by: worker)
    }

    /// Runs `body` on a thread of some node, as the HTTP API does.
    func operate<Value>(_ body: @escaping (NodeChannel) throws -> Value) -> Result<Value, any Error>
    {
        let stopped = Result<Value, any Error>.failure(QueueError(.refused(.stopped)))
        guard let node = anyServingNode(), let process = services.processes[node] else {
            return stopped
        }
        var result: Result<Value, any Error>?
        services.threads.start(in: process.runtime) {
            result = Result { try body(NodeChannel(process.gateway)) }
        }
        require("a request of the API") { result != nil }
        return process.runtime.isAlive ? result ?? stopped : stopped
    }

    /// Repeats `operate` until it succeeds.
    @discardableResult
    func insist<Value>(on subject: String, _ body: @escaping (NodeChannel) throws -> Value)
        -> Value?
    {
        var result: Result<Value, any Error>?
        retry("\(subject): \(result as Any)") {
            result = operate(body)
            return (try? result?.get()) != nil
        }
        return try? result?.get()
    }

    /// Returns when every node has the record. Its condition keeps a late copy from doing harm.
    @discardableResult
    func store(_ record: some StoredRecord) -> UInt64 { store(record, at: record.key) }

    /// Without a record, it deletes the key. Returns a revision that has the change.
    func store<Record: StoredRecord>(
        _ record: Record?, at key: StoredKey, with others: [StoredChange] = []
    ) -> UInt64 {
        let revision = insist(on: "a change of \(Record.kind)") { channel -> UInt64 in
            let old: Versioned<Record>? = try channel.currentConfiguration().record(key)
            let condition: StoredChange.Condition = old.map { .revision($0.revision) } ?? .absent
            let change = try record.map { try StoredChange.put($0, if: condition) }
            let response = channel.ask(
                .changeConfiguration([change ?? .delete(key, if: condition)] + others))
            guard case .configurationChanged(.applied(let revision, _)) = response else {
                throw QueueError(response)
            }
            return revision
        }
        awaitRevision(revision ?? 0)
        return revision ?? 0
    }

    func awaitRevision(_ revision: UInt64) {
        require("the change to reach every node") {
            members.allSatisfy { rig.configuration(of: $0).snapshot.revision >= revision }
        }
    }

    /// Returns when the stored tombstone of this revision is gone.
    func complete(_ purge: StoredPurge, revision: UInt64) {
        retry("the end of a purge") {
            let result = operate {
                var run = PurgeRun(purge, revision: revision, $0, time: Self.purgeTime)
                return run.complete()
            }
            return (try? result.get()) == true
        }
    }

    // MARK: Clients

    func wait(for packet: String, at client: RigClient, until isDone: () -> Bool) {
        let hasCome = wait(Self.requestTime) {
            client.receive()
            return isDone()
        }
        expect(hasCome, "\(client.tenant): \(client.clientID) got no \(packet)")
    }

    func connect(_ name: String, in tenant: TenantName, on node: Int, expirySeconds: UInt32 = 3_600)
        -> RigClient
    {
        let client = RigClient(rig, in: tenant, name)
        var due = now
        wait(for: "CONNACK", at: client) {
            if client.link == nil, now >= due {
                due = now + 100
                client.connect(
                    to: rig.anyWorker(of: node, &random), cleanStart: false,
                    expirySeconds: expirySeconds)
            }
            return client.isConnected
        }
        return client
    }

    /// Subscribes, and leaves the session offline.
    func leave(_ client: RigClient, subscribedTo filter: String) {
        let packetID = client.subscribe([filter], qos: .atLeastOnce)
        wait(for: "SUBACK", at: client) { client.responses[packetID]?.first?.isFailure == false }
        client.leave()
    }
}
