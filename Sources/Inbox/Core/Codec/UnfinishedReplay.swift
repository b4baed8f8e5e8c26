import Base

/// A replay of retained messages that a persistent session's next connection continues. From
/// `ClusterVersion.definitions` on.
package struct UnfinishedReplay: Equatable, Sendable, WireRecord {
    /// The encoded size of a session's replays. This much fits into the result of an attach.
    package static var bytesMax: Int { 15 << 10 }

    /// As the client has subscribed to it.
    package private(set) var filter: [UInt8]
    /// Unless the replay is `unstarted`, only the broker reads these bytes.
    package private(set) var progress: [UInt8]

    package init(filter: [UInt8], progress: [UInt8]) {
        self.filter = filter
        self.progress = progress
    }

    /// The replay of a subscription whose node was lost before it had stored a position. From
    /// `ClusterVersion.backlogs` on. Its progress is: options u8 | subscription ID u32.
    init(startOf subscription: StoredSubscription) {
        var writer = ByteWriter(capacity: Self.startBytes)
        writer.append(subscription.options)
        writer.append(bigEndian: subscription.subscriptionID)
        self.init(filter: subscription.filter, progress: writer.array)
    }

    /// A position is longer.
    private static var startBytes: Int { 5 }

    /// The subscription, if the replay has yet to start.
    package var unstarted: StoredSubscription? {
        guard progress.count == Self.startBytes else { return nil }
        return StoredSubscription(
            filter: filter, options: progress[0],
            subscriptionID: progress.dropFirst().reduce(0) { $0 << 8 | UInt32($1) })
    }

    package var byteCount: Int { filter.count + progress.count + 2 * MemoryLayout<UInt16>.size }

    package static var blank: Self { Self(filter: [], progress: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&filter)
        wire.bytes16(&progress)
    }
}

extension [UnfinishedReplay] {
    init(_ fields: inout FieldReader) {
        self = []
        fields.read { code(&$0) }
    }

    func encode(into writer: inout ByteWriter) {
        var replays = self
        Wire.write(into: &writer) { replays.code(&$0) }
    }

    mutating func code(_ wire: inout Wire) {
        wire.list(&self, .u16)
        wire.require(reduce(0) { $0 + $1.byteCount } <= UnfinishedReplay.bytesMax)
    }
}
