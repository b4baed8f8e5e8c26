import Base
import Inbox
import KV
import MQTT
import Policy

/// Receives the result of a call, once, on the worker's loop.
package typealias Responder<Value> = (Result<Value, AdminFailure>) -> Void

/// Calls one method of a worker, on its loop.
package typealias NodeCall<Value> = @Sendable (any NodeControl, @escaping Responder<Value>) -> Void

/// A part of a list. The cursor selects the next part, and is empty after the last.
package typealias AdminPage<Item> = (items: [Item], cursor: [UInt8])

/// How much one part of a bulk change has removed. The cursor is that of an `AdminPage`.
package typealias AdminRemoval = (count: Int, cursor: [UInt8])

/// What one step of `clients purge` has done, and where the next begins, if one is needed.
package typealias AdminWithdrawal = (counts: WithdrawalCounts, next: WithdrawalPosition?)

/// Some of a session's subscriptions.
package typealias AdminSubscriptionPage = (items: [AdminSubscription], hasMore: Bool)

/// The QoS that a subscription was granted, and whether the session did not have it before.
package typealias AdminGrant = (maximumQoS: QoS, isNew: Bool)

/// A retained message, and when it expires, in milliseconds since 1970; 0 for never.
package typealias AdminRetained = (message: AdminMessage, expiresAt: UInt64)

/// What any worker does for the other threads of its own process. A request that may have to reach
/// another node is a `NodeRequest` instead.
///
/// The protocol lets those threads call the worker without depending on its module. Each method
/// runs on the worker's loop, and does a bounded part of the work.
package protocol NodeControl {
    /// Begins the requests in order. Each gets its response through its ticket.
    func carryOut(_ requests: [(NodeRequest, ticket: UInt64)])

    // MARK: Sessions

    /// Lists persistent sessions.
    func storedSessions(_ list: AdminList, _ respond: @escaping Responder<AdminSessionPage>)
    /// One session as recorded in the ranges, and the address of its connection.
    func session(_ name: AdminSessionName, _ respond: @escaping Responder<AdminSession>)
    /// Deletes a session, persistent or not, and closes its connection.
    func terminate(
        _ name: AdminSessionName, publishesWill: Bool, _ respond: @escaping Responder<Void>)
    /// Ends persistent sessions that have been offline for at least `idleSeconds`.
    func expireSessions(
        _ list: AdminList, idleSeconds: UInt32, _ respond: @escaping Responder<AdminRemoval>)

    // MARK: Subscriptions of persistent sessions, connected or not

    func subscriptions(
        _ name: AdminSessionName, skip: UInt32,
        _ respond: @escaping Responder<AdminSubscriptionPage>)
    func subscribe(
        _ name: AdminSessionName, _ wanted: AdminSubscription,
        _ respond: @escaping Responder<AdminGrant>)
    func unsubscribe(
        _ name: AdminSessionName, filter: [UInt8], _ respond: @escaping Responder<Void>)

    // MARK: Queues

    func groups(_ list: AdminList, _ respond: @escaping Responder<AdminPage<GroupSummary>>)
    /// The list's pattern is the client ID of a persistent session, or a group's whole filter.
    func queue(
        _ list: AdminList, isGroup: Bool,
        _ respond: @escaping Responder<AdminPage<AdminQueuedMessage>>)
    /// Removes one page of the queued messages that the query selects, or only counts them.
    func withdraw(
        _ query: WithdrawalQuery, isDryRun: Bool, _ respond: @escaping Responder<AdminWithdrawal>)
    /// The space of each tenant that has queued at least `QueueShare.notableBytes`.
    func queueShares(_ respond: Responder<[TenantName: QueueShare]>)
    /// The state of the fan-out that `DataRequest.publishOnce` has started.
    func publishState(
        _ tenant: TenantName, key: [UInt8], _ respond: @escaping Responder<AdminKeyedOutcome>)

    // MARK: Retained messages

    func retainedTopics(_ list: AdminList, _ respond: @escaping Responder<AdminPage<[UInt8]>>)
    func retainedPreviews(
        _ list: AdminList, _ respond: @escaping Responder<AdminPage<RetainedPreview>>)
    func retained(
        _ tenant: TenantName, topic: [UInt8], _ respond: @escaping Responder<AdminRetained>)
    /// Deletes a retained message without notifying subscribers.
    func clearRetained(_ tenant: TenantName, topic: [UInt8], _ respond: @escaping Responder<Void>)
    /// Deletes retained messages that match the list's filter and are at least `ageSeconds` old.
    func expireRetained(
        _ list: AdminList, ageSeconds: UInt32, _ respond: @escaping Responder<AdminRemoval>)

    // MARK: Purges

    /// Counts a part of what a purge removes from the inbox, from `key` on. With the `newest` of an
    /// earlier result as `through`, it also removes some of what that result has counted.
    func purgeInbox(
        _ purge: StoredPurge, from key: [UInt8], through: UInt64,
        _ respond: @escaping Responder<PurgeProgress>)
    /// The same for the retain range of `key`. It counts the messages that are left afterwards.
    func purgeRetained(
        _ tenant: TenantName, from key: [UInt8], through: UInt64,
        _ respond: @escaping Responder<PurgeProgress>)

    // MARK: The cluster

    /// Whether this worker is able to serve clients.
    func health(_ respond: Responder<WorkerHealth>)
    func status(_ respond: Responder<ClusterStatus>)
    /// Takes a node out of service, or puts it back.
    func drain(_ node: NodeID, isDrained: Bool, _ respond: @escaping Responder<Void>)
    /// Hands a node's replicas over to other nodes, and then stops the node.
    func leave(_ node: NodeID, _ respond: @escaping Responder<Void>)
    /// Evicts a dead node. If a range has no quorum without the node, eviction requires `isForced`,
    /// because the node may come back.
    func remove(_ node: NodeID, isForced: Bool, _ respond: @escaping Responder<Void>)
    /// Recovers the ranges that have no quorum because nodes are permanently lost.
    func recover(_ request: RecoveryRequest, _ respond: @escaping Responder<RecoveryResponse>)
    /// Raises the active cluster version. Fails with `nodeNeeded` if a member is down or does not
    /// work with `version`.
    func finalize(_ version: ClusterVersion, _ respond: @escaping Responder<Void>)
    /// Pauses or resumes the balancer on all nodes.
    func pauseBalancer(_ isPaused: Bool, _ respond: @escaping Responder<Void>)
    /// Fails with `nodeLast` if the cluster has too few nodes, and with `malformed` if no cluster
    /// could have that number of voters.
    func setVoters(of store: StoreKind, to count: Int, _ respond: @escaping Responder<Void>)
}

extension Result where Failure == AdminFailure {
    package var failure: AdminFailure? {
        if case .failure(let failure) = self { failure } else { nil }
    }
}
