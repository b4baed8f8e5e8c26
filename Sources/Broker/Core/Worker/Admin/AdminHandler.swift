import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Carries out the admin requests that reach one worker, and sends exactly one response to each.
///
/// A request becomes queries, proposals or a publish, as a client's packet does. It always gets a
/// response, because a range always completes a request, if necessary as `unavailable` or
/// `unknown`.
///
/// Owned by the worker, and confined to its loop. It is not on the message path, so it is a class
/// that may call the worker. `AdminGateway` bounds the requests of this node.
final class AdminHandler: NodeControl {
    let services: WorkerServices
    @OwningWorker var worker: Worker
    var remoteRequests = RemoteRequestTable()
    var forwarded = ForwardedRequestTable()
    /// The requests that wait for the node's cluster loop, which responds to each, by number.
    var recoveries: [UInt64: Responder<RecoveryResponse>] = [:]
    var recoveryCount: UInt64 = 0

    init(_ services: WorkerServices) { self.services = services }

    /// Handles a call or a request envelope from a thread outside the loops. Empty mail only wakes
    /// the loop for a turn.
    func receiveLocal(_ bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        if let ticket = NodeRequest.ticket(ofCall: bytes) {
            services.metrics[.adminRequests] &+= 1
            services.port.takeCall(ticket)?(self)
            return
        }
        guard let envelope = NodeRequest.decode(envelope: RawSpan(_unsafeBytes: bytes)) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        services.metrics[.adminRequests] &+= 1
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
        if case .published(let outcome) = response {
            return services.port.sendPublishOutcome(ticket, outcome)
        }
        services.port.sendAdminResponse(ticket, response.encoded)
    }

    /// Responds to the request with this ticket as to a call. `wrap` makes the response.
    func responder<Value>(
        _ ticket: UInt64, _ wrap: @escaping (Value) -> AdminResponse
    ) -> Responder<Value> {
        { [self] result in
            switch result {
            case .success(let value): respond(ticket, wrap(value))
            case .failure(let failure): respond(ticket, .refused(failure))
            }
        }
    }

    func carryOut(_ requests: [(NodeRequest, ticket: UInt64)]) {
        // The call itself has been counted.
        services.metrics[.adminRequests] &+= UInt64(requests.dropFirst().count)
        for (request, ticket) in requests { carryOut(request, ticket) }
    }

    func carryOut(_ request: NodeRequest, _ ticket: UInt64) {
        switch request {
        case .publish(let publish): self.publish(publish, ticket)
        case .connectedSessions(let list): listConnected(list, ticket)
        case .connection(let name):
            withConnection(name, ticket) { session in
                respond(ticket, .connection(describe(session)))
            }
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
        case .subscribeConnection(let name, let subscription):
            subscribeConnection(name, subscription, ticket)
        case .sendRetained(let name, let subscription): sendRetained(name, subscription, ticket)
        case .unsubscribeConnection(let name, let filter):
            unsubscribeConnection(name, filter, ticket)
        case .changeConfiguration(let batch):
            changeConfiguration(batch, responder(ticket, AdminResponse.configurationChanged))
        case .snapshot: respond(ticket, .snapshot(snapshot))
        case .changeRange(let range, let change): changeRange(range, change, ticket)
        case .verifyRange(let range, let begins): verifyRange(range, begins: begins, ticket)
        }
    }

    private func carryOut(_ request: DataRequest, _ ticket: UInt64) {
        switch request {
        case .prepare(let session): prepare(session, ticket)
        case .inboxQuery(let key, let query): relay(query: query, at: key, ticket)
        case .connectionQueue(let list, let token): peekConnection(list, token: token, ticket)
        case .disconnectMatching(let list, let redirect): disconnect(list, redirect, ticket)
        case .disconnect(let name, let redirect):
            withConnection(name, ticket) { session in
                disconnect(session, redirect)
                respond(ticket, .data(.removed(1, cursor: [])))
            }
        case .publishOnce(let publish, let key, let fingerprint):
            publishOnce(publish, key: key, fingerprint: fingerprint, ticket)
        }
    }

    private func changeConfiguration(
        _ batch: [StoredChange], _ respond: @escaping Responder<StoredOutcome>
    ) {
        var command = ByteWriter(capacity: 64)
        SystemMachine.encode(batch, into: &command)
        propose(command.array, to: .system, at: NodeRegistryCommand.key, respond) { result in
            var reader = ByteReader(result)
            let outcome = try? StoredOutcome(result, reader: &reader)
            respond(outcome.map { .success($0) } ?? .failure(.malformed))
        }
    }
}
