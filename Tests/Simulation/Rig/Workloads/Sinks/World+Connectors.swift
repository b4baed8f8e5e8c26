import Inbox
import Policy
import Queues
import SinkRuntime

/// What scripts do with sinks, sources and streams. Each method waits.
extension World {
    /// The sink or source has the name of its tenant. `fields` are members of a JSON object.
    @discardableResult
    func put(_ role: StoredConnector.Role, in tenant: TenantName, _ fields: [String])
        -> StoredConnector?
    {
        let json = #"{"tenant": "\#(tenant)", \#(fields.joined(separator: ", "))}"#
        return insist(on: "the definition of a \(role)") {
            try SinkAdministration(role: role, channel: $0).put(
                ConnectorDefinition(role, name: tenant.text, json: Array(json.utf8))
            ).status.record
        }
    }

    func put(_ stream: StoredStream) {
        insist(on: "the definition of a stream") {
            try StreamAdministration(channel: $0).put(stream, if: .always)
        }
    }

    /// The queues of all sinks, streams and groups, or nil if the inbox does not respond.
    func managedQueues() -> [SessionName]? {
        var found: [SessionName] = []
        var command = AuditCommand(.routine)
        while !command.isAtEnd {
            guard let page = ask(.repair(.audit(command)))?.bytes.flatMap(AuditPage.decode) else {
                return nil
            }
            found += page.queues.filter { !$0.isDeleted }.map(\.name)
            command = page.next
        }
        return found
    }

    /// The payloads of all dead letters.
    func letters(of owner: DeadLetterQueue.Owner) -> Set<String> {
        let payloads = insist(on: "the dead letters") { channel in
            let queue = DeadLetterQueue(of: owner, channel, deadline: .distantFuture)
            var payloads: [String] = []
            var next: UInt64 = 0
            repeat {
                let page = try queue.page(from: next, limit: 100)
                payloads += page.letters.map { letter in
                    let text = letter.message.payload.prefix { $0 != RigClient.paddingByte }
                    return String(decoding: text, as: UTF8.self)
                }
                next = page.next
            } while next != 0
            return payloads
        }
        return Set(payloads ?? [])
    }
}
