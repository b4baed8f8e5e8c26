import Base
import Inbox
import KV
import MQTT
import Policy

/// A request about an inbox record without a client: the queue of a sink or source, the partition
/// of a stream, a declared group, or delayed messages. The worker only passes it on to the record's
/// range; the caller's own thread decides.
///
/// ```
///   tenant s16 | queue ID s16 | kind u8 | fields
/// ```
package struct ConnectorRequest: Equatable, Sendable, WireMessage {
    /// What the worker does.
    package enum Action: Equatable, Sendable {
        /// Proposes an encoded `InboxCommand`. The response is `bytes`, with its result.
        case command([UInt8])
        /// Sends an encoded `InboxQuery`. The response is `bytes`.
        case query([UInt8])
        /// Sends an encoded `CreditMessage`, which may be lost.
        case credit([UInt8])
        /// Changes a subscription and its route, regardless of the tenant's limits.
        case subscribe(OwnerEpoch, AdminSubscription)
        case unsubscribe(OwnerEpoch, filter: [UInt8])
        /// Counts and logs messages that the sink has dropped.
        case dropped(DropReason, count: Int, cause: String)
        /// Returns as `bytes` what the queue's reader on the target node has last reported.
        case report
        /// Returns `limits.streamBytes` as `bytes`, in decimal digits.
        case streamBudget
        /// Returns as `bytes` a `StreamReaderPage` of the queue's tenant, from that worker of the
        /// target node.
        case streamReaders(WorkerIndex, after: UInt64)
        /// Returns as `bytes` the `InsertState` of that worker of the target node, for the messages
        /// that it routed at least this long ago.
        case insertState(WorkerIndex, ageNanoseconds: UInt64)
        /// Like `insertState`, and also pending while that revision of the configuration is not in
        /// force or a retained message is on its way.
        case purgeState(WorkerIndex, ageNanoseconds: UInt64, revision: UInt64)
        /// Sends the query to the range of its first bucket. The response is `bytes`.
        case tenantBacklogs(TenantBacklogQuery)
    }

    /// Whether messages are still on their way from a worker to queues and streams.
    package enum InsertState: UInt8, Sendable {
        case pending, done, noSuchWorker
    }

    /// Begins the cause of `dropped` if a stream has lost messages before a sink read them.
    package static let gapCause = "STREAM_GAP: "

    private enum Kind: UInt8, WireValue {
        case command = 1
        case query, credit, subscribe, unsubscribe, dropped, report, streamBudget, streamReaders
        case insertState, purgeState, tenantBacklogs
    }

    /// Its client ID begins with a zero byte. A query within a node may name a client's session.
    package private(set) var queue: AdminSessionName
    package let action: Action

    package init(_ queue: AdminSessionName, _ action: Action) {
        self.queue = queue
        self.action = action
    }

    package func write(to wire: inout Wire) {
        wire.put(queue)
        switch action {
        case .command(let bytes): wire.put(Kind.command, Bytes32(bytes))
        case .query(let bytes): wire.put(Kind.query, Bytes32(bytes))
        case .credit(let bytes): wire.put(Kind.credit, Bytes32(bytes))
        case .subscribe(let epoch, let subscription): wire.put(Kind.subscribe, epoch, subscription)
        case .unsubscribe(let epoch, let filter): wire.put(Kind.unsubscribe, epoch, Bytes16(filter))
        case .dropped(let reason, let count, let cause):
            wire.put(Kind.dropped, reason, count, cause)
        case .report: wire.put(Kind.report)
        case .streamBudget: wire.put(Kind.streamBudget)
        case .streamReaders(let worker, let serial): wire.put(Kind.streamReaders, worker, serial)
        case .insertState(let worker, let age): wire.put(Kind.insertState, worker, age)
        case .purgeState(let worker, let age, let revision):
            wire.put(Kind.purgeState, worker, age, revision)
        case .tenantBacklogs(let query): wire.put(Kind.tenantBacklogs, query)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        let queue = AdminSessionName(tenant: wire.read(), clientID: wire.bytes16())
        let (role, kind): (QueueRole, Kind) = (QueueRole(queue.clientID), wire.read())
        wire.require(role.acceptsConnectorRequests || role.isClient && kind == .query)
        let action: Action =
            switch kind {
            case .command: .command(wire.bytes32())
            case .query: .query(wire.bytes32())
            case .credit: .credit(wire.bytes32())
            case .subscribe: .subscribe(wire.read(), wire.read())
            case .unsubscribe: .unsubscribe(wire.read(), filter: wire.bytes16())
            case .dropped: .dropped(wire.read(), count: wire.read(), cause: wire.read())
            case .report: .report
            case .streamBudget: .streamBudget
            case .streamReaders: .streamReaders(wire.read(), after: wire.read())
            case .insertState: .insertState(wire.read(), ageNanoseconds: wire.read())
            case .purgeState:
                .purgeState(wire.read(), ageNanoseconds: wire.read(), revision: wire.read())
            case .tenantBacklogs: .tenantBacklogs(wire.read())
            }
        return Self(queue, action)
    }
}

extension NodeRequest {
    package static func tenantBacklogs(_ query: TenantBacklogQuery) -> NodeRequest {
        let queue = AdminSessionName(tenant: .standard, clientID: query.queueID)
        return .connector(ConnectorRequest(queue, .tenantBacklogs(query)))
    }
}
