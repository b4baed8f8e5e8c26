import Base

/// Overwrites single messages of a partition. Its `NumberResult` counts those that still existed.
/// From `ClusterVersion.definitions` on.
package struct EraseStreamCommand: Equatable, Sendable {
    /// One message to erase.
    package struct Item: Equatable, Sendable {
        let offset: UInt64
        let topic: ErasedTopic

        package init(offset: UInt64, topic: ErasedTopic) {
            self.offset = offset
            self.topic = topic
        }
    }

    let partition: SessionName
    let items: [Item]

    package init(_ partition: SessionName, _ items: [Item]) {
        self.partition = partition
        self.items = items
    }

    func encode(into writer: inout ByteWriter) {
        partition.encode(into: &writer)
        writer.append(list16: items) { writer, item in
            writer.append(bigEndian: item.offset)
            item.topic.encode(into: &writer)
        }
    }

    init(_ fields: inout FieldReader) {
        partition = SessionName(&fields)
        items = fields.list16(countMax: StreamLimits.pageMessages) {
            Item(offset: $0.u64(), topic: ErasedTopic(&$0))
        }
    }
}
