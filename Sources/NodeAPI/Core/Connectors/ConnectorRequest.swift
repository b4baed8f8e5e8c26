import Base
import Inbox
import KV
import MQTT
import Policy

/// A request about an inbox record without a client: the queue of a sink or source, the partition
/// of a stream, a declared group, or delayed messages. The worker only passes it on to the record's
/// range; the caller's own thread decides. Sent from `ClusterVersion.isolation`.
///
/// ```
///   tenant s16 | queue ID s16 | kind u8 | fields
/// ```
package struct ConnectorRequest: Equatable, Sendable {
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
        /// target node. From `ClusterVersion.definitions`.
        case streamReaders(WorkerIndex, after: UInt64)
        /// Returns as `bytes` the `InsertState` of that worker of the target node, for the messages
        /// that it routed at least this long ago. From `ClusterVersion.retention`.
        case insertState(WorkerIndex, ageNanoseconds: UInt64)
    }

    /// Whether messages are still on their way from a worker to queues and streams.
    package enum InsertState: UInt8, Sendable {
        case pending, done, noSuchWorker
    }

    /// Begins the cause of `dropped` if a stream has lost messages before a sink read them.
    package static let gapCause = "STREAM_GAP: "

    private enum Kind: UInt8 {
        case command = 1
        case query, credit, subscribe, unsubscribe, dropped, report, streamBudget, streamReaders
        case insertState
    }

    /// Its client ID begins with a zero byte. A query within a node may name a client's session.
    package let queue: AdminSessionName
    package let action: Action

    package init(_ queue: AdminSessionName, _ action: Action) {
        self.queue = queue
        self.action = action
    }

    func encode(into writer: inout ByteWriter) {
        queue.encode(into: &writer)
        switch action {
        case .command(let bytes):
            writer.append(Kind.command.rawValue)
            writer.append(bytes32: bytes)
        case .query(let bytes):
            writer.append(Kind.query.rawValue)
            writer.append(bytes32: bytes)
        case .credit(let bytes):
            writer.append(Kind.credit.rawValue)
            writer.append(bytes32: bytes)
        case .subscribe(let epoch, let subscription):
            writer.append(Kind.subscribe.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            subscription.encode(into: &writer)
        case .unsubscribe(let epoch, let filter):
            writer.append(Kind.unsubscribe.rawValue)
            writer.append(bigEndian: epoch.rawValue)
            writer.append(lengthPrefixed16: filter)
        case .dropped(let reason, let count, let cause):
            writer.append([Kind.dropped.rawValue, reason.rawValue])
            writer.append(amount: count)
            writer.append(text: cause)
        case .report: writer.append(Kind.report.rawValue)
        case .streamBudget: writer.append(Kind.streamBudget.rawValue)
        case .streamReaders(let worker, let serial):
            writer.append(Kind.streamReaders.rawValue)
            writer.append(bigEndian: worker.rawValue)
            writer.append(bigEndian: serial)
        case .insertState(let worker, let age):
            writer.append(Kind.insertState.rawValue)
            writer.append(bigEndian: worker.rawValue)
            writer.append(bigEndian: age)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        queue = AdminSessionName(
            tenant: try reader.tenant(bytes), clientID: try reader.bytes16(bytes))
        let role = QueueRole(queue.clientID)
        guard let kind = Kind(rawValue: try reader.readUInt8(bytes)),
            role.acceptsConnectorRequests || role.isClient && kind == .query
        else { throw ByteShortage() }
        switch kind {
        case .command: action = .command(try reader.bytes32(bytes))
        case .query: action = .query(try reader.bytes32(bytes))
        case .credit: action = .credit(try reader.bytes32(bytes))
        case .subscribe:
            action = .subscribe(
                OwnerEpoch(try reader.readUInt64(bytes)), try AdminSubscription(bytes, &reader))
        case .unsubscribe:
            action = .unsubscribe(
                OwnerEpoch(try reader.readUInt64(bytes)), filter: try reader.bytes16(bytes))
        case .dropped:
            guard let reason = DropReason(rawValue: try reader.readUInt8(bytes)) else {
                throw ByteShortage()
            }
            action = .dropped(
                reason, count: try reader.amount(bytes), cause: try reader.text(bytes))
        case .report: action = .report
        case .streamBudget: action = .streamBudget
        case .streamReaders:
            action = .streamReaders(
                WorkerIndex(try reader.readUInt16(bytes)), after: try reader.readUInt64(bytes))
        case .insertState:
            action = .insertState(
                WorkerIndex(try reader.readUInt16(bytes)),
                ageNanoseconds: try reader.readUInt64(bytes))
        }
    }
}
