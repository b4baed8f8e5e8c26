import Base
import RangeAPI
import MQTT

/// Remembers that a session's queue has dropped a retained message. An older message of that topic
/// in the queue may then be the only value that the client gets, so its worker must not skip it.
extension InboxMachine {
    @inline(never)
    func recordIfRetained(
        dropped record: UnsafeRawBufferPointer, _ index: Int32, _ output: MachineOutput
    ) {
        let session = sessions[index]
        guard version.recordsDroppedRetained, MessageRecord.hasRetainFlag(record),
            session.pointee.kind == .stored, !session.pointee.hasDroppedRetained,
            backlog(index).messages > 0
        else { return }
        session.pointee.hasDroppedRetained = true
        putMeta(index, output)
    }

    /// Clears the flag if no older message is left. The caller writes the meta row.
    func forgetDroppedRetained(_ index: Int32) {
        if backlog(index).messages == 0 { sessions[index].pointee.hasDroppedRetained = false }
    }

    func showDroppedRetained(_ name: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(name)
        output.respond(ticket) { writer in
            writer.append(status: index < 0 ? .noSession : .ok)
            if index >= 0 { writer.append(sessions[index].pointee.hasDroppedRetained ? 1 : 0) }
        }
    }
}

extension InboxQuery {
    /// Decodes the response to `droppedRetained`.
    package static func decodeDroppedRetained(_ bytes: [UInt8]) -> Bool? {
        InboxResult.decode(bytes) { $0.flag() }
    }
}
