import Base
import Inbox
import KV
import MQTT
import Policy

/// Sends commands and queries to ranges and handles their responses.
extension WorkerServices {
    /// Proposes a command. `operation` is completed with its result. Returns false if the proposal
    /// was rejected; it then has no effect and `operation` is discarded.
    @discardableResult
    func propose(
        _ store: StoreKind, _ key: [UInt8], _ operation: Operation,
        _ write: (inout ByteWriter) -> Void
    ) -> Bool {
        let isBounded = operation.hasTenantWindow
        let deadline = deadline(of: operation)
        return submit(operation) {
            client.propose(
                store, key: key, token: $0, now: now, by: deadline, mayExceedLimits: isBounded,
                write)
        }
    }

    /// Sends a query to the range that contains `key`.
    @discardableResult
    func sendQuery(
        _ store: StoreKind, _ key: [UInt8], _ operation: Operation, _ query: [UInt8]
    ) -> Bool {
        submit(operation) { token in
            client.query(store, key: key, token: token, now: now) { $0.append(query) }
        }
    }

    /// Proposes a rare command. Returns false if it was rejected; `handle` is then not called.
    @discardableResult
    func propose(
        _ store: StoreKind, _ key: [UInt8], _ write: (inout ByteWriter) -> Void,
        hasTenantWindow: Bool = false, then handle: @escaping ResponseHandler
    ) -> Bool {
        propose(store, key, .rare(handle, hasTenantWindow: hasTenantWindow), write)
    }

    /// Sends a rare query. Returns false if it was rejected; `handle` is then not called.
    @discardableResult
    func sendQuery(
        _ store: StoreKind, _ key: [UInt8], _ query: [UInt8], then handle: @escaping ResponseHandler
    ) -> Bool {
        sendQuery(store, key, .rare(handle), query)
    }

    /// Sends a rare query to the inbox range of a session. `handle` gets nil if the range has not
    /// responded. Returns false if the query was rejected; `handle` is then not called.
    @discardableResult
    func query(
        _ query: InboxQuery, about name: SessionName, then handle: @escaping ([UInt8]?) -> Void
    ) -> Bool {
        sendQuery(.inbox, InboxKeys.routingKey(name), query.encoded) { completion, result in
            handle(completion.status == .done ? result.array : nil)
        }
    }

    /// Like `query`, for a command.
    @discardableResult
    func propose(
        _ command: InboxCommand, about name: SessionName, hasTenantWindow: Bool = false,
        then handle: @escaping ([UInt8]?) -> Void
    ) -> Bool {
        let key = InboxKeys.routingKey(name)
        return propose(.inbox, key, command.encode, hasTenantWindow: hasTenantWindow) {
            handle($0.status == .done ? $1.array : nil)
        }
    }

    /// Opens `operation` and passes its token to `send`. Returns false if either step is refused.
    @inline(__always)
    func submit(_ operation: Operation, _ send: (_ token: UInt64) -> ProposalRefusal?) -> Bool {
        guard let token = operations.open(operation) else { return false }
        if send(token) == nil { return true }
        operations.cancel(token)
        return false
    }

    /// Sends a message that must reach the new leader ahead of this worker's `OwnerResyncDone`. The
    /// range map is of no use for that: it may not show the split that has created the range.
    func respond(
        to wanted: OwnerResyncRequest, _ kind: MessageKind, key: [UInt8],
        _ write: (inout ByteWriter) -> Void
    ) {
        sendBuffer.send(kind, to: wanted.leader) { writer in
            MachineMessage.encodeHead(
                range: wanted.range, boundaryVersion: 0, key: key.span.bytes, into: &writer)
            write(&writer)
        }
    }

    func release(_ name: SessionName, _ epoch: OwnerEpoch, at leader: WorkerAddress? = nil) {
        let message = OwnerReleasedMessage(session: name, ownerEpoch: epoch)
        _ = InboxKeys.routingKey(name).withRawSpan { key in
            client.send(.ownerReleased, .inbox, key: key, to: leader, sendBuffer: sendBuffer) {
                message.encode(into: &$0)
            }
        }
    }

    /// Proposes a command on behalf of an inbox leader that runs on this worker. These commands are
    /// idempotent.
    func propose(_ message: LeaderCommandMessage) {
        let key = InboxKeys.bucketStart(message.bucket)
        // Drop the command if leadership was lost: the new leader decides for itself which commands
        // it needs.
        guard !isDraining, host.isLeading(.inbox, at: key) else { return }
        // A queue stalls until the command is committed.
        let retry = { [self] in retryLater { [self] in propose(message) } }
        let isAccepted = propose(.inbox, key, { $0.append(message.command) }) { completion, _ in
            if completion.status != .done { retry() }
        }
        if !isAccepted { retry() }
    }

    /// Whether the message reaches persistent sessions through the Raft log. If not, only connected
    /// sessions receive it.
    func isLogged(_ message: borrowing Message, _ progress: FanOutProgress) -> Bool {
        progress.waits || tenants[message.tenant].pointee.settings.queueQoS0Offline
    }
}
