import Base
import KV
import Policy

/// Proposes changes of the replicated configuration to the `system` range.
extension AdminHandler {
    func changeConfiguration(_ batch: [StoredChange], _ ticket: UInt64) {
        let task = AdminTask(ticket: ticket, step: .configuration)
        let isProposed = services.propose(.system, NodeRegistryCommand.key, .admin(task)) {
            SystemMachine.encode(batch, into: &$0)
        }
        if !isProposed { respond(ticket, .refused(.busy)) }
    }

    func configurationChanged(_ ticket: UInt64, _ result: RawSpan) {
        var reader = ByteReader(result)
        guard let outcome = try? StoredOutcome(result, reader: &reader) else {
            return respond(ticket, .refused(.malformed))
        }
        respond(ticket, .configurationChanged(outcome))
    }
}
