import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Retain

/// Carries out the admin requests that reach one worker, and sends exactly one response to each.
///
/// A request becomes queries, proposals or a publish, as a client's packet does. It always gets a
/// response, because a range always completes a request, if necessary as `unavailable` or
/// `unknown`.
///
/// Owned by the worker, and confined to its loop. It is not on the message path, so it is a class
/// that may call the worker. `AdminGateway` bounds the requests of this node.
final class AdminHandler {
    let services: WorkerServices
    @OwningWorker var worker: Worker
    var remoteRequests = RemoteRequestTable()
    var forwarded = ForwardedRequestTable()
    /// The requests that wait for the node's cluster loop, which responds to each, by number.
    var recoveries: [UInt64: UInt64] = [:]
    var recoveryCount: UInt64 = 0

    init(_ services: WorkerServices) { self.services = services }

    /// Handles a request envelope from a thread outside the loops. An empty one only wakes the loop
    /// for a turn.
    func receiveLocal(_ bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        guard let envelope = NodeRequest.decode(envelope: RawSpan(_unsafeBytes: bytes)) else {
            services.metrics.damagedFrames &+= 1
            return
        }
        services.metrics.adminRequests &+= 1
        if envelope.address != services.address { return passOn(bytes, envelope) }
        guard let request = envelope.request else {
            return respond(envelope.ticket, .refused(.malformed))
        }
        carryOut(request, envelope.ticket)
    }

    func respond(_ ticket: UInt64, _ response: AdminResponse) {
        if let requester = remoteRequests.take(ticket) {
            return sendResponse(response, to: requester)
        }
        services.port.sendAdminResponse(ticket, response.encoded)
    }

    func carryOut(_ request: NodeRequest, _ ticket: UInt64) {
        switch request {
        case .publish(let publish): self.publish(publish, ticket)
        case .retainedList(let list): listRetained(list, ticket, then: AdminStep.retainedList)
        case .retainedShow(let tenant, let topic): showRetained(tenant, topic, ticket)
        case .retainedClear(let tenant, let topic): clearRetained(tenant, topic, ticket)
        case .storedSessions(let list): listStored(list, ticket)
        case .connectedSessions(let list): listConnected(list, ticket)
        case .session(let name):
            queryInbox(.show(name.inboxName), name, AdminTask(ticket: ticket, step: .record(name)))
        case .connection(let name):
            withConnection(name, ticket) { session in
                respond(ticket, .connection(describe(session)))
            }
        case .subscriptions(let name, let skip):
            queryInbox(
                .subscriptions(name.inboxName, skip: skip), name,
                AdminTask(ticket: ticket, step: .subscriptions))
        case .connectionSubscriptions(let name, let skip):
            withConnection(name, ticket) { session in
                respond(ticket, subscriptionPage(session, skip: Int(skip)))
            }
        case .disconnect(let name):
            withConnection(name, ticket) { session in
                disconnect(session, nil)
                respond(ticket, .done)
            }
        case .data(let request): carryOut(request, ticket)
        case .diagnostic(let request): carryOut(request, ticket)
        case .backup(let request): carryOut(request, ticket)
        case .rebalance(let request): worker.rebalancer.carryOut(request, ticket)
        case .connector(let request): carryOut(request, ticket)
        case .repair(let request): carryOut(request, ticket)
        case .terminate(let name, let publishesWill):
            queryInbox(
                .owner(name.inboxName), name,
                AdminTask(
                    ticket: ticket, step: .terminateOwner(name, publishesWill: publishesWill)))
        case .subscribe(let name, let subscription):
            changeStored(name, .add(subscription), ticket)
        case .unsubscribe(let name, let filter): changeStored(name, .remove(filter), ticket)
        case .subscribeConnection(let name, let subscription):
            subscribeConnection(name, subscription, ticket)
        case .sendRetained(let name, let subscription): sendRetained(name, subscription, ticket)
        case .unsubscribeConnection(let name, let filter):
            unsubscribeConnection(name, filter, ticket)
        case .recover(let request): recover(request, ticket)
        case .changeConfiguration(let batch): changeConfiguration(batch, ticket)
        case .snapshot: respond(ticket, .snapshot(snapshot))
        case .health: respond(ticket, .health(health))
        case .nodes: respond(ticket, .nodes(nodeList))
        case .ranges: respond(ticket, .ranges(rangeList))
        case .clusterInit: respond(ticket, .refused(.clusterExists))
        case .nodeDrain(let node, let flag): changeNode(.drain(node, isDrained: flag), ticket)
        case .nodeLeave(let node): changeNode(.leave(node), ticket)
        case .nodeRemove(let node, let isForced): removeNode(node, isForced: isForced, ticket)
        case .changeRange(let range, let change): changeRange(range, change, ticket)
        case .verifyRange(let range, let begins): verifyRange(range, begins: begins, ticket)
        case .balancer: respond(ticket, .balancer(balancerStatus))
        case .pauseBalancer(let isPaused): pauseBalancer(isPaused, ticket)
        case .versions: respond(ticket, .versions(versions))
        case .finalize(let version): finalize(version, ticket)
        case .zones: respond(ticket, .zones(zoneList))
        case .replicaCounts: respond(ticket, .replicaCounts(replicaCounts))
        case .setVoters(let store, let count): setVoters(of: store, to: count, ticket)
        }
    }

    // MARK: Ranges

    func queryInbox(_ query: InboxQuery, _ name: AdminSessionName, _ task: AdminTask) {
        let key = InboxKeys.routingKey(name.inboxName)
        if !services.sendQuery(.inbox, key, .admin(task), query.encoded) {
            respond(task.ticket, .refused(.busy))
        }
    }

    /// Handles a range's response to the query or command of an admin request.
    func rangeResponded(_ task: AdminTask, _ completion: Completion, _ result: RawSpan) {
        if completion.status != .done, case .route(let change) = task.step {
            services.retryIntentsLater(change.intents)
        }
        switch completion.status {
        case .done: break
        case .unavailable: return respond(task.ticket, .refused(.unavailable))
        case .unknown: return respond(task.ticket, .refused(.unknown))
        }
        let ticket = task.ticket
        switch task.step {
        case .retainedList(let position, let isWildcard):
            respond(ticket, retainedPage(position, isWildcard: isWildcard, result))
        case .configuration: configurationChanged(ticket, result)
        case .retainedShow: retainedShown(ticket, result)
        case .retainedClear: retainedCleared(ticket, result)
        case .storedSessions: storedListed(ticket, result)
        case .data(let step): rangeResponded(step, ticket, result)
        case .record(let name): recordShown(name, ticket, result)
        case .owner(let record, let clientID): ownerShown(record, clientID, ticket, result)
        case .subscriptions: subscriptionsShown(ticket, result)
        case .terminateOwner(let name, let publishesWill):
            proposeTerminate(name, publishesWill, ticket, result)
        case .terminate(let name, let owner): terminated(name, owner, ticket, result)
        case .subscribe(let change): storedChanged(change, result)
        case .route(let change): storedRouteChanged(change, result)
        }
    }

}
