import Base

/// Overwrites single messages of a partition. Its `NumberResult` counts those that still existed.
/// From `ClusterVersion.definitions` on.
package struct EraseStreamCommand: Equatable, Sendable, WireRecord {
    /// One message to erase.
    package struct Item: Equatable, Sendable {
        fileprivate(set) var offset: UInt64
        fileprivate(set) var topic: ErasedTopic

        package init(offset: UInt64, topic: ErasedTopic) {
            self.offset = offset
            self.topic = topic
        }
    }

    private(set) var partition: SessionName
    private(set) var items: [Item]

    package init(_ partition: SessionName, _ items: [Item]) {
        self.partition = partition
        self.items = items
    }

    package static var blank: Self { Self(.blank, []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&partition)
        let blank = Item(offset: 0, topic: .blank)
        wire.list(&items, .u16, atMost: StreamLimits.pageMessages, blank: blank) { wire, item in
            wire.field(&item.offset)
            wire.field(&item.topic)
        }
    }
}
