import Base
import Inbox
import NodeAPI
import Policy

/// Publishes with an idempotency key.
///
/// ```
///   publishOnce ──> inbox range: key and message in one commit ──> fan-out from the outbox
///   publishState ─> pending, or the outcome of the fan-out
/// ```
/// The key alone selects the outbox, so a retry at any node reaches the record that has the key.
extension AdminHandler {
    func publishOnce(
        _ publish: AdminPublish, key: [UInt8], fingerprint: UInt64, _ ticket: UInt64
    ) {
        guard let tenant = admit(publish, ticket) else { return }
        guard !services.nodeLoad.isDiskFull else { return respond(ticket, .refused(.storageFull)) }
        var record: [UInt8] = []
        if let delayed = delayCommand(publish.message, tenant) {
            guard worker.router.admitsDelayed(delayed, tenant, .none) else {
                return respond(ticket, .refused(.quotaExceeded))
            }
            record = delayed.outboxEntry
        } else {
            withMessage(publish.message, tenant) { record = [UInt8]($0.record().bytes) }
        }
        let outbox = Self.outbox(publish.tenant, key)
        var command = OutboxPublishCommand(publisher: outbox, idempotencyKey: key, record: record)
        command.fingerprint = fingerprint
        let bytes = InboxCommand.outboxPublish(command).encoded
        let finish: Responder<AdminKeyedOutcome> = responder(ticket) { .data(.keyed($0)) }
        propose(bytes, at: InboxKeys.routingKey(outbox), finish) { result in
            let outcomes: [InboxStatus: AdminKeyedOutcome] = [
                .ok: .stored, .duplicate: .duplicate, .keyReused: .keyReused,
                .quotaExceeded: .keysFull,
            ]
            let status = OutboxPutResult.decode(result.array)?.items.first?.status
            finish(status.flatMap { outcomes[$0] }.map { .success($0) } ?? .failure(.unknown))
        }
    }

    func publishState(
        _ tenant: TenantName, key: [UInt8], _ respond: @escaping Responder<AdminKeyedOutcome>
    ) {
        let outbox = Self.outbox(tenant, key)
        let bytes = InboxQuery.keyedPublish(outbox, key: key).encoded
        query(bytes, at: InboxKeys.routingKey(outbox), respond) { result in
            switch KeyedPublishState.decode(result.array) {
            case .pending: respond(.success(.pending))
            case .complete: respond(.success(.complete))
            case .queueFull: respond(.success(.queueFull))
            case .delivered: respond(.success(.delivered))
            case .noMatchingSubscribers: respond(.success(.noMatchingSubscribers))
            case .dropped: respond(.success(.dropped))
            case nil: respond(.failure(.unknown))
            }
        }
    }

    /// One of a tenant's 256 outboxes for keyed publishes. The choice is part of the stored format.
    private static func outbox(_ tenant: TenantName, _ key: [UInt8]) -> SessionName {
        let number = UInt8(truncatingIfNeeded: BucketHash.hash(key))
        return SessionName(
            tenant: tenant.bytes, clientID: InboxKeys.publisherID(Array("api-\(number)".utf8)))
    }
}
