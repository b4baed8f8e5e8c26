import Base
import KV
import MQTT
import Policy
import Retain

/// Carries out what `RetainedOrder` decides, and exchanges its messages with other workers.
extension PublishRouter {
    /// Records a commit that has changed the store, and asks the topic's previous writer.
    func orderCommit(_ task: RetainTask, _ result: RetainResult) {
        for writer in retainedWriters.others(named: result.previousWriter)
        where !services.cluster.isLost(writer.node) {
            requestConfirmation(from: writer, task.publish, version: result.version)
        }
        retainedOrder.recordCommit(
            of: task.publish, version: result.version, isRepeated: task.isRepeated)
    }

    private func requestConfirmation(
        from writer: WorkerAddress, _ publish: WaitingPublish, version: UInt64
    ) {
        let wait = retainedOrder.wait(
            publish, version: version, for: writer.node,
            until: services.now + RetainedWriters.waitMax)
        let message = publish.message()
        let request = RetainedOrderMessage.request(
            ConfirmationRequest(asker: services.address, wait: wait, version: version),
            worker: writer.worker, tenant: Array(message.tenantName),
            topic: Array(message.topicName))
        guard writer.node != services.address.node else { return handle(request) }
        let first = WorkerAddress(node: writer.node, worker: WorkerIndex(0))
        sendBuffer.send(.retainedOrder, to: first) { request.encode(into: &$0) }
    }

    func receiveRetainedOrder(_ body: RawSpan) {
        do { handle(try RetainedOrderMessage(body)) } catch {
            services.metrics[.damagedFrames] &+= 1
        }
    }

    private func handle(_ message: RetainedOrderMessage) {
        switch message {
        case .confirmation(let wait, let version):
            retainedOrder.endWait(number: wait, version: version)
        case .request(var request, let worker, let tenant, let topic):
            guard Int(worker.rawValue) < host.workers else { return confirm(request) }
            guard worker == services.address.worker else {
                let asked = WorkerAddress(node: services.address.node, worker: worker)
                return sendBuffer.send(.retainedOrder, to: asked) { message.encode(into: &$0) }
            }
            let name = tenant.withRawSpan { TenantName(bytes: $0) }
            if let slot = name.flatMap({ services.tenants.slot(of: $0) }) {
                request.topicKey = topic.withUnsafeBytes { retainedTopicKey($0, slot) }
            }
            retainedOrder.add(request)
        }
    }

    func retainedTopicKey(_ topic: UnsafeRawBufferPointer, _ tenant: TenantSlot) -> UInt64 {
        services.hash.hash(topic, salt: UInt64(tenant.index))
    }

    private func confirm(_ request: ConfirmationRequest) {
        guard !services.cluster.isLost(request.asker.node) else { return }
        sendBuffer.send(.retainedOrder, to: request.asker) {
            RetainedOrderMessage.confirmation(wait: request.wait, version: request.version)
                .encode(into: &$0)
        }
    }

    /// Commits a message again that has yielded, and is now first in its line. Returns false if a
    /// later message of the line has the same topic, because that one must stay in the store.
    func repeatCommit(of publish: WaitingPublish, _ message: inout Message) -> Bool {
        let topicKey = publish.place.topicKey
        let isReplaced = publish.line.contains {
            $0 !== publish && $0.place.topicKey == topicKey && $0.place.version != 0
        }
        if isReplaced { return false }
        MessageRecord.setRetainVersion(0, in: publish.record.mutableBytes)
        retain(&message, publish, isRepeated: true)
        return true
    }

    // MARK: Nodes

    /// Called when the node registry has changed.
    func learnRetainedWriters() { retainedWriters.learn(host.nodeRegistry.nodes.keys) }

    /// Stops waiting for a node whose process has ended.
    func forgetRetainedWriters(of node: NodeID) { retainedOrder.endWaits(for: node) }

    // MARK: The end of a turn

    /// Fans out the messages whose wait has ended, and lets requests ask for their round.
    func advanceRetainedOrder() {
        retainedOrder.endOverdueWaits(now: services.now)
        advanceFreedLines()
        for request in retainedOrder.takeFannedOut() {
            confirmations.add(request, now: services.now)
        }
        confirmations.advance(
            fanOuts.stored, oldestInsert: client.oldestPendingCommand(.inbox), &departures,
            now: services.now)
    }

    func sendConfirmations() {
        while let request = confirmations.takeConfirmed(endedRounds: departures.endedRounds) {
            retainedOrder.addConfirmed(request)
        }
        for request in retainedOrder.takeAnswerable() { confirm(request) }
    }
}
