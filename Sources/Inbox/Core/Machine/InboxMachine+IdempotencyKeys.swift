import Base
import RangeAPI

/// The state of a publish that has an idempotency key. The raw values are part of the wire format.
package enum KeyedPublishState: UInt8, Sendable {
    /// The message is in the outbox, and some receivers may not have it yet.
    case pending = 0
    /// The fan-out is complete, and its outcome was not recorded.
    case complete = 1
    /// The fan-out is complete, but a full queue has refused the message.
    case queueFull = 2
    /// The outcomes of a complete fan-out, from `ClusterVersion.reportsDroppedPublishes`.
    case delivered = 3
    case noMatchingSubscribers = 4
    case dropped = 5

    /// The last byte of a key's row. Earlier versions store only whether a queue was full.
    var stored: UInt8 { rawValue - 1 }

    init(stored byte: UInt8) { self = Self(rawValue: byte &+ 1) ?? .complete }

    /// Decodes the response to `keyedPublish`. Returns nil if the key is not known.
    package static func decode(_ bytes: [UInt8]) -> KeyedPublishState? {
        InboxResult.decode(bytes) { KeyedPublishState(rawValue: $0.u8()) } ?? nil
    }
}

/// Stores the outcome of each publish with an idempotency key, so that a retry gets the same one.
extension InboxMachine {
    func putIdempotencyKey(
        _ index: Int32, _ mark: SessionExtras.IdempotencyMark, _ output: MachineOutput
    ) {
        beginKey(index, .idempotency, mark.key)
        beginValue()
        value.append(bigEndian: mark.sequence)
        value.append(bigEndian: mark.expiresAt)
        value.append(bigEndian: mark.fingerprint)
        value.append(mark.outcome.stored)
        put(output)
    }

    /// Records the outcome of an outbox entry, if that entry has a key.
    func recordKeyedOutcome(
        _ index: Int32, _ sequence: UInt64, _ outcome: KeyedPublishState, _ output: MachineOutput
    ) {
        guard let extras = sessions[index].pointee.extras,
            let at = extras.idempotency.lastIndex(where: { $0.sequence == sequence })
        else { return }
        extras.idempotency[at].outcome = outcome
        putIdempotencyKey(index, extras.idempotency[at], output)
    }

    func keyedPublish(
        _ publisher: SessionName, key: [UInt8], _ ticket: QueryTicket, _ output: MachineOutput
    ) {
        let index = find(publisher)
        guard index >= 0, let extras = sessions[index].pointee.extras,
            let mark = extras.idempotency.last(where: { $0.key == key })
        else { return output.respond(ticket) { $0.append(status: .noSession) } }
        let state = extras.isInOutbox(mark.sequence) ? .pending : mark.outcome
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            writer.append(state.rawValue)
        }
    }
}
