import Base
import KV
import MQTT
import Policy
import Retain

/// Carries out what `RetainedOrder` decides, and exchanges its messages with other workers.
///
/// Owned by one worker. Bounded as `RetainedOrder` says.
struct RetainedSequencer: ~Copyable {
    private let services: WorkerServices
    var order = RetainedOrder()
    private var writers: RetainedWriters
    private var confirmations = PendingConfirmations()

    init(_ services: WorkerServices) {
        self.services = services
        writers = RetainedWriters(services.address)
    }

    /// The name of this worker in its commits.
    var author: RetainWriter { writers.own }
    var hasWork: Bool { confirmations.count > 0 || order.hasWork }

    /// Records a commit that has changed the store, and asks the topic's previous writer.
    mutating func orderCommit(_ task: RetainTask, _ result: RetainResult) {
        for writer in writers.others(named: result.previousWriter)
        where !services.cluster.isLost(writer.node) {
            requestConfirmation(from: writer, task.publish, version: result.version)
        }
        order.recordCommit(
            of: task.publish, version: result.version, isRepeated: task.isRepeated)
    }

    private mutating func requestConfirmation(
        from writer: WorkerAddress, _ publish: WaitingPublish, version: UInt64
    ) {
        let wait = order.wait(
            publish, version: version, for: writer.node,
            until: services.now + RetainedWriters.waitMax)
        let message = publish.message()
        let request = RetainedOrderMessage.request(
            ConfirmationRequest(asker: services.address, wait: wait, version: version),
            worker: writer.worker, tenant: Array(message.tenantName),
            topic: Array(message.topicName))
        guard writer.node != services.address.node else { return handle(request) }
        let first = WorkerAddress(node: writer.node, worker: WorkerIndex(0))
        services.sendBuffer.send(.retainedOrder, to: first) { request.encode(into: &$0) }
    }

    mutating func receive(_ body: RawSpan) {
        do { handle(try RetainedOrderMessage(body)) } catch {
            services.metrics[.damagedFrames] &+= 1
        }
    }

    private mutating func handle(_ message: RetainedOrderMessage) {
        switch message {
        case .confirmation(let wait, let version):
            order.endWait(number: wait, version: version)
        case .request(var request, let worker, let tenant, let topic):
            guard Int(worker.rawValue) < services.host.workers else { return confirm(request) }
            guard worker == services.address.worker else {
                let asked = WorkerAddress(node: services.address.node, worker: worker)
                return services.sendBuffer.send(.retainedOrder, to: asked) {
                    message.encode(into: &$0)
                }
            }
            let name = tenant.withRawSpan { TenantName(bytes: $0) }
            if let slot = name.flatMap({ services.tenants.slot(of: $0) }) {
                request.topicKey = topic.withUnsafeBytes { topicKey($0, slot) }
            }
            order.add(request)
        }
    }

    func topicKey(_ topic: UnsafeRawBufferPointer, _ tenant: TenantSlot) -> UInt64 {
        services.hash.hash(topic, salt: UInt64(tenant.index))
    }

    private func confirm(_ request: ConfirmationRequest) {
        guard !services.cluster.isLost(request.asker.node) else { return }
        services.sendBuffer.send(.retainedOrder, to: request.asker) {
            RetainedOrderMessage.confirmation(wait: request.wait, version: request.version)
                .encode(into: &$0)
        }
    }

    // MARK: Nodes

    /// Called when the node registry has changed.
    mutating func learnWriters() { writers.learn(services.host.nodeRegistry.nodes.keys) }

    /// Stops waiting for a node whose process has ended.
    mutating func forgetWriters(of node: NodeID) { order.endWaits(for: node) }

    // MARK: The end of a turn

    /// Lets the requests whose messages have been fanned out ask for their round.
    mutating func advance(_ stored: borrowing StoredFanOuts, _ departures: inout Departures) {
        for request in order.takeFannedOut() {
            confirmations.add(request, now: services.now)
        }
        confirmations.advance(
            stored, oldestInsert: services.client.oldestPendingCommand(.inbox), &departures,
            now: services.now)
        if confirmations.awaitsInserts { services.client.releaseHeldCommands() }
    }

    mutating func sendConfirmations(endedRounds: UInt64) {
        while let request = confirmations.takeConfirmed(endedRounds: endedRounds) {
            order.addConfirmed(request)
        }
        for request in order.takeAnswerable() { confirm(request) }
    }

    func findLeftovers(_ findings: inout Findings) {
        order.findLeftovers(&findings)
        findings.expectNone(confirmations.count, "unconfirmed fan-outs of retained messages")
    }
}
