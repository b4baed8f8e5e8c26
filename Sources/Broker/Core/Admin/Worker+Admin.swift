import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// What of a request waits for the answer of a range.
enum AdminStep {
    case retainedList(RetainPosition, isWildcard: Bool)
    case retainedShow
    case retainedClear
    case storedSessions(AdminList)
    /// The session's record is asked for, then its owner.
    case record(AdminSessionName)
    case owner(AdminSession?, clientID: [UInt8])
    case subscriptions
    /// The session's owner is asked for, then its end is proposed.
    case terminateOwner(AdminSessionName, publishesWill: Bool)
    case terminate(AdminSessionName, owner: OwnerResponse?)
    case subscribe(AdminStoredChange)
    case route(AdminStoredChange)
}

/// A request on its way through the ranges: its ticket, and what follows the next answer.
struct AdminTask {
    let ticket: UInt64
    let step: AdminStep
}

/// The query door: requests from outside the loops, each answered once through the port.
///
/// They are carried out like a client's: asked of ranges, proposed, published. Whoever asks is
/// bounded by `AdminGateway`; a request that a worker has taken is always answered, because ranges
/// always answer, with `unavailable` or `unknown` if need be.
extension Worker {
    /// A letter of a thread outside the loops. An empty one is only a reason to take a turn.
    package func receiveOutside(_ bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        guard let letter = NodeRequest.decode(letter: RawSpan(_unsafeBytes: bytes)) else {
            metrics.damagedFrames &+= 1
            return
        }
        metrics.adminRequests &+= 1
        if letter.address != address { return passOn(bytes, letter) }
        guard let request = letter.request else {
            return sendAdminResponse(letter.ticket, .refused(.malformed))
        }
        carryOut(request, letter.ticket)
    }

    func sendAdminResponse(_ ticket: UInt64, _ response: AdminResponse) {
        if let requester = remoteRequests.take(ticket) {
            return sendResponse(response, to: requester)
        }
        port.sendAdminResponse(ticket, response.encoded)
    }

    func carryOut(_ request: NodeRequest, _ ticket: UInt64) {
        switch request {
        case .publish(let publish): publishForAdmin(publish, ticket)
        case .retainedList(let list): listRetained(list, ticket)
        case .retainedShow(let tenant, let topic): showRetained(tenant, topic, ticket)
        case .retainedClear(let tenant, let topic): clearRetained(tenant, topic, ticket)
        case .storedSessions(let list): listStored(list, ticket)
        case .connectedSessions(let list): listConnected(list, ticket)
        case .session(let name):
            askInbox(.show(name.inboxName), name, AdminTask(ticket: ticket, step: .record(name)))
        case .connection(let name):
            withConnection(name, ticket) { session, index in
                sendAdminResponse(ticket, .connection(describe(session)))
            }
        case .subscriptions(let name, let skip):
            askInbox(
                .subscriptions(name.inboxName, skip: skip), name,
                AdminTask(ticket: ticket, step: .subscriptions))
        case .connectionSubscriptions(let name, let skip):
            withConnection(name, ticket) { session, index in
                sendAdminResponse(ticket, subscriptionPage(session, index, skip: Int(skip)))
            }
        case .disconnect(let name):
            withConnection(name, ticket) { session, index in
                disconnect(
                    session, index, .administrativeAction,
                    .disconnect(.kicked(kicker: "administrator")))
                sendAdminResponse(ticket, .done)
            }
        case .terminate(let name, let publishesWill):
            askInbox(
                .owner(name.inboxName), name,
                AdminTask(
                    ticket: ticket, step: .terminateOwner(name, publishesWill: publishesWill)))
        case .subscribe(let name, let subscription):
            changeStored(name, .add(subscription), ticket)
        case .unsubscribe(let name, let filter): changeStored(name, .remove(filter), ticket)
        case .subscribeConnection(let name, let subscription):
            subscribeConnection(name, subscription, ticket)
        case .unsubscribeConnection(let name, let filter):
            unsubscribeConnection(name, filter, ticket)
        case .recover(let request): recover(request, ticket)
        case .snapshot: sendAdminResponse(ticket, .snapshot(snapshot))
        case .health: sendAdminResponse(ticket, .health(health))
        case .nodes: sendAdminResponse(ticket, .nodes(nodeList))
        case .ranges: sendAdminResponse(ticket, .ranges(rangeList))
        case .clusterInit: sendAdminResponse(ticket, .refused(.clusterExists))
        case .nodeDrain(let node, let flag): changeNode(.drain(node, isDrained: flag), ticket)
        case .nodeLeave(let node): changeNode(.leave(node), ticket)
        case .nodeRemove(let node, let isForced): removeNode(node, isForced: isForced, ticket)
        }
    }

    // MARK: Ranges

    func askInbox(_ query: InboxQuery, _ name: AdminSessionName, _ task: AdminTask) {
        let key = InboxKeys.routingKey(name.inboxName)
        if !ask(.inbox, key, .admin(task), query.encoded) {
            sendAdminResponse(task.ticket, .refused(.busy))
        }
    }

    /// A range has answered a request's question or command.
    func adminResponseReceived(_ task: AdminTask, _ completion: Completion, _ result: RawSpan) {
        if completion.status != .done, case .route(let change) = task.step {
            carryOutLater(change.intents)
        }
        switch completion.status {
        case .done: break
        case .unavailable: return sendAdminResponse(task.ticket, .refused(.unavailable))
        case .unknown: return sendAdminResponse(task.ticket, .refused(.unknown))
        }
        let ticket = task.ticket
        switch task.step {
        case .retainedList(let position, let isWildcard):
            retainedListed(position, isWildcard: isWildcard, ticket, result)
        case .retainedShow: retainedShown(ticket, result)
        case .retainedClear: retainedCleared(ticket, result)
        case .storedSessions(let list): storedListed(list, ticket, result)
        case .record(let name): recordShown(name, ticket, result)
        case .owner(let record, let clientID): ownerShown(record, clientID, ticket, result)
        case .subscriptions: subscriptionsShown(ticket, result)
        case .terminateOwner(let name, let publishesWill):
            ownerToEnd(name, publishesWill, ticket, result)
        case .terminate(let name, let owner): terminated(name, owner, ticket, result)
        case .subscribe(let change): storedChanged(change, result)
        case .route(let change): storedRouteChanged(change, result)
        }
    }

    // MARK: Publish

    private func publishForAdmin(_ publish: AdminPublish, _ ticket: UInt64) {
        guard tenantStore.admits(publish.tenant) else {
            return sendAdminResponse(ticket, .refused(.tenantUnknown))
        }
        guard !isDraining else { return sendAdminResponse(ticket, .refused(.stopped)) }
        guard nodeLoad.pressure != .over, let tenant = tenantSlot(publish.tenant) else {
            return sendAdminResponse(ticket, .refused(.busy))
        }
        let settings = tenants[tenant].pointee.settings
        if let fault = publish.message.fault(settings, isSystem: publish.isSystem) {
            return sendAdminResponse(ticket, .refused(fault))
        }
        withAdminMessage(publish.message, tenant) { message in
            self.publish(&message, .admin(ticket))
        }
    }

    private func withAdminMessage(
        _ source: AdminMessage, _ tenant: TenantSlot, _ body: (inout Message) -> Void
    ) {
        var topic = ByteWriter(capacity: source.topic.count + 2)
        topic.append(lengthPrefixed16: source.topic)
        let hash = MessageRecord.publisherHash(
            tenant: tenantBytes(tenant), clientID: source.publisher)
        source.properties.encoded.withUnsafeBytes { properties in
            source.payload.withUnsafeBytes { payload in
                tenantNames[Int(tenant.index)].withUnsafeBytes { tenantName in
                    source.publisher.withUnsafeBytes { publisher in
                        var message = Message(
                            topic: topic.bytes, forwarded: properties, payload: payload,
                            qos: source.qos, retain: source.retain, tenant: tenant,
                            publisherHash: hash, publishedAt: messageTime,
                            expirySeconds: source.expirySeconds, tenantName: tenantName,
                            publisher: publisher)
                        body(&message)
                    }
                }
            }
        }
    }

    func finishAdminRequest(_ ticket: UInt64, _ outcome: PublishOutcome) {
        switch outcome {
        case .success: sendAdminResponse(ticket, .published(.delivered))
        case .noMatchingSubscribers: sendAdminResponse(ticket, .published(.noMatchingSubscribers))
        case .refused(.quotaExceeded) where nodeLoad.isDiskFull:
            sendAdminResponse(ticket, .refused(.storageFull))
        case .refused, .queueFull:
            sendAdminResponse(ticket, .published(.refused(outcome.reasonCode)))
        case .unknown: sendAdminResponse(ticket, .refused(.unknown))
        }
    }

    // MARK: Figures

    private var health: WorkerHealth {
        var health = WorkerHealth(worker: address.worker)
        health.isDraining = isDraining || host.nodeRegistry[address.node]?.isLeaving == true
        health.isOutOfService = isOutOfService
        health.toleratedFailures = toleratedFailures
        health.isLate = now < lateUntil
        health.isShortOfMemory = nodeLoad.pressure != .none
        health.leaderless = leaderless.prefix(100).map { $0 }
        health.obstacles = obstacles
        return health
    }

    /// Ranges that nobody leads, and stores with keys that no range is known for.
    var leaderless: [String] {
        StoreKind.allCases.flatMap { store -> [String] in
            let unled = client.map[store].filter {
                $0.leader == nil || host.isWithoutLeader($0.id)
                    || remoteRanges.isSilent($0, at: now)
            }.map { "\(store) range \($0.id.number)" }
            let hasHole = client.map.tiling(store, .all) == nil
            return unled + (hasHole ? ["part of the \(store) store"] : [])
        }
    }

    private var snapshot: MetricsSnapshot {
        var snapshot = MetricsSnapshot(worker: address.worker)
        fillWork(&snapshot)
        fillRanges(&snapshot)
        fillMemory(&snapshot)
        port.fill(&snapshot)
        fillTenants(&snapshot)
        return snapshot
    }

    private func fillWork(_ snapshot: inout MetricsSnapshot) {
        snapshot[.connectionsAccepted] = metrics.connectionsAccepted
        snapshot[.connectionsClosed] = metrics.connectionsClosed
        snapshot[.connectionsOpen] = UInt64(sessions.count)
        snapshot[.sessionsLive] = metrics.sessionsLive
        snapshot[.storedSessionsAttached] = metrics.storedLive
        snapshot[.subscriptions] = metrics.subscriptions
        snapshot[.packetsIn] = metrics.packetsIn
        snapshot[.packetsOut] = metrics.packetsOut
        snapshot[.badPackets] = metrics.badPackets
        snapshot[.publishesIn] = metrics.publishesIn
        snapshot[.publishesOut] = metrics.publishesOut
        snapshot[.publishBytesOut] = metrics.bytesOut
        snapshot[.unmatched] = metrics.unmatched
        snapshot[.queued] = metrics.queued
        snapshot[.parked] = metrics.parked
        snapshot[.parkedBytes] = UInt64(parkedBytes)
        snapshot[.strayAcknowledgements] = metrics.strayAcknowledgements
        snapshot[.deliveriesSent] = metrics.deliveriesSent
        snapshot[.deliveriesReceived] = metrics.deliveriesReceived
        snapshot[.deliveriesLost] = metrics.deliveriesLost &+ host.metrics.overtaken
        snapshot[.publishesStale] = metrics.publishesStale
        snapshot[.groupPushes] = metrics.groupPushes
        snapshot[.staleRoutes] = metrics.staleRoutes
        snapshot[.insertsRefused] = metrics.insertsRefused
        snapshot[.routesLeftBehind] = metrics.routesLeftBehind
        snapshot[.outcomesUnknown] = metrics.outcomesUnknown
        snapshot[.damagedFrames] = metrics.damagedFrames
        snapshot[.retainedSet] = metrics.retainedSet
        snapshot[.publishesOpen] = UInt64(trackers.count)
        snapshot[.operationsOpen] = UInt64(operations.count)
        snapshot[.routeQueriesOpen] = UInt64(matches.count)
        snapshot[.eventsOverflowed] = UInt64(events.overflowed)
        snapshot[.adminRequests] = metrics.adminRequests
        snapshot[.connectsShed] = metrics.connectsShed
        snapshot[.clientsShed] = metrics.clientsShed
        snapshot[.lateTurns] = metrics.lateTurns
    }

    private func fillRanges(_ snapshot: inout MetricsSnapshot) {
        snapshot[.rangesWithoutLeader] = UInt64(leaderless.count)
        snapshot[.toleratedFailures] = UInt64(toleratedFailures)
        host.forEachMachine { descriptor, machine in
            if descriptor.leader == address { snapshot[.rangesLed] += 1 }
            snapshot[.rangeTerms] &+= descriptor.leaderTerm
            if let inbox = machine as? InboxMachine {
                snapshot[.storedSessions] += inbox.storedSessions
                snapshot[.storedSubscriptions] += inbox.subscriptionTotal
                snapshot[.storedMessages] += inbox.queueTotals.messages
                snapshot[.storedMessageBytes] += inbox.queueTotals.bytes
            } else if let retain = machine as? RetainMachine {
                snapshot[.retainedTopics] += UInt64(retain.topicCount)
                snapshot[.retainedBytes] += UInt64(retain.byteCount)
            }
        }
    }

    private func fillTenants(_ snapshot: inout MetricsSnapshot) {
        let totals = events.metrics.snapshot(tenants)
        for index in 0..<Int32(tenants.count) {
            let record = tenants[TenantSlot(index)]
            var tenant = MetricsSnapshot.Tenant(name: record.pointee.name.text)
            tenant.connections = UInt64(record.pointee.account.used(.totalConnections))
            if let row = totals.tenants[record.pointee.name] {
                tenant.events = Self.counted(row.events)
                tenant.drops = Self.counted(row.drops)
            }
            if snapshot.tenants.count < NodeRequestLimits.tenantsInMetrics {
                snapshot.tenants.append(tenant)
            } else {
                snapshot.hide(tenant)
            }
        }
    }

    private static func counted(_ values: [UInt64]) -> [UInt8: UInt64] {
        var counts: [UInt8: UInt64] = [:]
        for (index, value) in values.enumerated() where value > 0 { counts[UInt8(index)] = value }
        return counts
    }
}

extension MetricsSnapshot {
    /// Adds a tenant to those that are not told apart.
    mutating func hide(_ tenant: Tenant) {
        if hiddenTenants == 0 { tenants.append(Tenant(name: "")) }
        hiddenTenants += 1
        let last = tenants.count - 1
        tenants[last].connections += tenant.connections
        tenants[last].events.merge(tenant.events, uniquingKeysWith: +)
        tenants[last].drops.merge(tenant.drops, uniquingKeysWith: +)
    }
}
