import Policy

/// The events that wait for one webhook URL, oldest first. Not thread-safe.
package struct WebhookQueue: Sendable {
    /// The size from which a batch takes no further event. Common servers accept 1 MiB.
    package static let batchBytesMax = 512 << 10

    private var events: ArraySlice<EncodedPlatformEvent> = []
    private var byteCount = 0

    package init() {}

    package var count: Int { events.count }

    /// Appends events, and discards the oldest beyond `bytesMax`. Returns the number discarded.
    package mutating func append(_ added: [EncodedPlatformEvent], bytesMax: Int) -> Int {
        events += added
        byteCount += added.reduce(0) { $0 + $1.byteCount }
        var discarded = 0
        while byteCount > bytesMax, let oldest = events.popFirst() {
            byteCount -= oldest.byteCount
            discarded += 1
        }
        return discarded
    }

    package func hasFullBatch(size: Int) -> Bool {
        events.count >= size || byteCount >= Self.batchBytesMax
    }

    /// Removes and returns up to `size` of the oldest events.
    package mutating func takeBatch(size: Int) -> [EncodedPlatformEvent] {
        var batch: [EncodedPlatformEvent] = []
        let before = byteCount
        while batch.count < size, before - byteCount < Self.batchBytesMax,
            let event = events.popFirst()
        {
            byteCount -= event.byteCount
            batch.append(event)
        }
        // A slice keeps the removed elements alive.
        if events.isEmpty { events = [] }
        return batch
    }
}
