/// What one call of `SourceConnector.receive` has read. The connector bounds its size.
package struct SourceBatch: Sendable {
    /// Ready to publish, in order.
    package var messages: [SinkMessage] = []
    /// Records that cannot be published, and so become dead letters.
    package var rejected: [(message: SinkMessage, reason: String)] = []
    /// The number of records that the definition does not select.
    package var filtered = 0
    /// The number of QoS 0 messages for which there was no room.
    package var dropped = 0
    /// Something that the operator should know, such as the loss of the remote session.
    package var warning: String?

    package init() {}

    package var isEmpty: Bool {
        messages.isEmpty && rejected.isEmpty && filtered == 0 && dropped == 0 && warning == nil
    }

    /// Filters and reshapes a record.
    package mutating func add(_ record: SinkMessage, if condition: Condition?, as shape: Republish)
    {
        guard condition?.matches(record) != false else { return filtered += 1 }
        do {
            messages.append(try shape.apply(to: record))
        } catch {
            rejected.append((record, error.reason))
        }
    }
}
