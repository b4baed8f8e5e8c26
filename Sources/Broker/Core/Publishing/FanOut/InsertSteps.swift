import Base
import Inbox
import KV

/// The receivers of a large message that have not been proposed yet, grouped into insert commands.
///
/// Each command holds a copy of the message, so a step proposes only a few of them. Owned by a
/// `StoredFanOut`, whose plan bounds the receivers and holds their client IDs. A range that splits
/// in the meantime only adds a command to its step.
struct InsertSteps {
    private var commands: ArraySlice<(range: RangeID, receivers: [StoredReceiver])> = []

    init() {}

    init(_ receivers: [StoredReceiver], tenant: UnsafeRawBufferPointer, _ client: RangeClient) {
        var newest: [RangeID: Int] = [:]
        for receiver in receivers {
            let bucket = KeySchema.bucket(tenant: tenant, id: receiver.clientID)
            let range = InsertBatches.range(of: bucket, client)
            if let index = newest[range],
                commands[index].receivers.count < InboxLimits.receiversPerCommandMax
            {
                commands[index].receivers.append(receiver)
            } else {
                newest[range] = commands.endIndex
                commands.append((range, [receiver]))
            }
        }
    }

    var isEmpty: Bool { commands.isEmpty }

    /// Removes up to `count` commands, and returns their ranges and receivers.
    mutating func take(_ count: Int) -> (ranges: [RangeID], receivers: [StoredReceiver]) {
        let step = commands.prefix(count)
        commands = commands.dropFirst(count)
        return (step.map(\.range), step.flatMap(\.receivers))
    }
}
