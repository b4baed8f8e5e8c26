import Base
import RangeAPI
import MQTT

/// A persistent session that an insert command names. Its pointers are valid during one call.
package struct QueueReader {
    package let tenant: UnsafeRawBufferPointer
    package let clientID: UnsafeRawBufferPointer
    package let user: UnsafeRawBufferPointer
    /// See `AttachCommand.login`.
    package let login: UnsafeRawBufferPointer
    package let isConnected: Bool
    /// Whether a new message would wait behind others.
    package let hasBacklog: Bool
}

/// Whether the access rules keep a message out of a queue. The raw values are `DeliveryOptions`.
package enum ReadVerdict: UInt8 {
    case allowed = 0
    case denied = 0x20
    /// Denied by rules that allow broad subscriptions on purpose, as mosquitto's do.
    case filtered = 0x40

    /// With this further bit, a denial holds only if the queue has no spare room when the
    /// command is applied. Set from `ClusterVersion.retention`.
    static var keptWhileRoom: UInt8 { 0x80 }
}

/// Keeps what a session may not read from filling its queue. Rules are not part of a range's state,
/// so the leader writes its verdicts into the command, and all replicas follow them.
///
/// An offline client may return with another login, and a wrong rule may be undone. A denied
/// message can therefore still be queued while it fits. It does not count when later messages are
/// admitted, so a queue can reach twice its limits.
extension InboxMachine {
    /// Does nothing unless the command is an insert. `judge` gets the topic and the QoS. With
    /// `mayWait`, a denied message is queued in spare room.
    package func screen(
        _ command: UnsafeMutableRawBufferPointer,
        by judge: (QueueReader, UnsafeRawBufferPointer, UInt8) -> (ReadVerdict, mayWait: Bool)
    ) {
        var fields = FieldReader(UnsafeRawBufferPointer(command))
        guard fields.u8() == InboxLimits.formatVersion,
            fields.u8() == InboxCommand.Kind.insert.rawValue
        else { return }
        let name = fields.slice16()
        guard let tenant = tenants.find(name) else { return }
        for _ in 0..<fields.u16() {
            let head = InsertMessageHead(&fields)
            var topic: UnsafeRawBufferPointer?
            for _ in 0..<head.receiverCount {
                let receiver = InsertReceiver(&fields)
                guard fields.isValid else { return }
                guard let reader = reader(receiver, in: tenant, named: name) else { continue }
                topic = topic ?? head.topic
                guard let topic else { return }
                let (verdict, mayWait) = judge(reader, topic, receiver.options.qos)
                guard verdict != .allowed else { continue }
                // The options precede the subscription identifiers and their count.
                let options = fields.offset - receiver.subscriptionIDs.count - 2
                command[options] |= verdict.rawValue | (mayWait ? ReadVerdict.keptWhileRoom : 0)
            }
        }
    }

    /// Whether a queue takes a message although the leader has denied it.
    func keepsDenied(
        _ index: Int32, _ options: DeliveryOptions, _ head: InsertMessageHead,
        _ output: MachineOutput
    ) -> Bool {
        guard options.isKeptWhileRoom else { return false }
        guard let terms = head.terms, options.qos > 0 || options.queuesQoS0, head.expirySeconds != 0
        else { return false }
        unpackQueue(index)
        let size = UInt32(head.record.count)
        adoptLimits(terms, adding: size, index, output)
        return hasSpareRoom(index, size, isQoS0: options.qos == 0, terms)
    }

    private func reader(
        _ receiver: InsertReceiver, in tenant: UInt32, named name: UnsafeRawBufferPointer
    ) -> QueueReader? {
        // A member hands a group's message on to another member, so it must get to see it.
        let hasGroupMark = OrderedGroupMark.isAmong(receiver.subscriptionIDs)
        guard !hasGroupMark, !receiver.options.sparesOthers else { return nil }
        let index = sessions.find(tenant, receiver.clientID)
        guard index >= 0 else { return nil }
        let session = sessions[index]
        guard session.pointee.incarnation == receiver.incarnation,
            !session.pointee.bytes.login.isEmpty
        else { return nil }
        return QueueReader(
            tenant: name, clientID: receiver.clientID, user: session.pointee.bytes.principal,
            login: StoredLogin(session.pointee.bytes.login).identity,
            isConnected: session.pointee.isConnected,
            hasBacklog: backlog(index).messages > 0)
    }

    /// The login follows the status.
    func showLogin(_ session: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(session)
        output.respond(ticket) { writer in
            writer.append(status: index < 0 ? .noSession : .ok)
            guard index >= 0 else { return }
            writer.append(bytes16: StoredLogin(sessions[index].pointee.bytes.login).identity)
        }
    }
}

extension InsertMessageHead {
    /// Nil if the record is malformed.
    var topic: UnsafeRawBufferPointer? {
        (try? MessageRecordView.decode(RawSpan(_unsafeBytes: record))).map {
            UnsafeRawBufferPointer(rebasing: record[$0.topic.range])
        }
    }
}

extension InboxQuery {
    /// Decodes the response to `login`.
    package static func login(in response: [UInt8]) -> [UInt8]? {
        InboxResult.decode(response) { $0.bytes16() }
    }
}
