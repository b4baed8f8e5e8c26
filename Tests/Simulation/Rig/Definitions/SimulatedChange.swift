import Base
import Inbox
import KV
import NodeAPI
import Policy
import Queues

/// The first requests of an operator's change or of a sink's new reader, followed by the real
/// `Reconciler`.
enum SimulatedChange: Procedure {
    /// Without `waits`, the request ends when it has stored the record.
    case storing(any ManagedDefinition, replacing: UInt64?, waits: Bool)
    case showing(StoredDefinition, queue: Int, WorkerAddress)
    case attaching(StoredDefinition, queue: Int, OwnerEpoch)
    /// `confirms` is the definition for which an operator waits.
    case reconciling(Reconciler, confirms: (any ManagedDefinition)?)

    mutating func advance(_ responses: [AdminResponse], _ configuration: StoredConfiguration)
        -> ProcedureStep
    {
        switch self {
        case .storing(let record, let old, let waits):
            let put = try? StoredChange.put(record, if: old.map { .revision($0) } ?? .absent)
            if responses.isEmpty, let put { return .send([.changeConfiguration([put])]) }
            guard waits, case .configurationChanged(.applied(let revision, _))? = responses.first
            else { return .done }
            self = .reconciling(Reconciler((record, revision)), confirms: record)
        case .showing(let stored, let index, let address):
            let queue = stored.record.managedQueues[index]
            let query = InboxQuery.show(queue.inboxName).encoded
            if responses.isEmpty { return .send([.connector(.init(queue, .query(query)))]) }
            guard let result = responses[0].bytes else { return .done }
            let seen = SessionSummary.decode(result) ?? SessionSummary()
            let epoch = OwnerEpoch(seen.ownerEpoch.rawValue + 1)
            let attach = AttachCommand(
                session: queue.inboxName, principal: [], ownerEpoch: epoch, address: address,
                connectionToken: ConnectorTicket.make(channel: 0, number: 0), cleanStart: false,
                expirySeconds: .max, limits: seen.isStored ? seen.limits : .unbounded)
            self = .attaching(stored, queue: index, epoch)
            return .send([.connector(.init(queue, .command(InboxCommand.attach(attach).encoded)))])
        case .attaching(let stored, let index, let epoch):
            guard responses[0].bytes.flatMap(InboxResult.status) == .ok else { return .done }
            self = .reconciling(Reconciler(stored, reader: (index, epoch)), confirms: nil)
        case .reconciling(var reconciler, let confirms):
            defer { self = .reconciling(reconciler, confirms: confirms) }
            return reconciler.advance(responses, configuration)
        }
        return advance([], configuration)
    }
}
