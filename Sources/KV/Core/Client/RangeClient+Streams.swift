import Base

/// Unlogged messages to the inbox ranges, from `ClusterVersion.isolation` on; see `StreamTable`.
extension RangeClient {
    /// The stream to the inbox range that holds `key`, or nil if no such range is known.
    package func stream(at key: RawSpan, _ sendBuffer: SendBuffer, now: Instant) -> MessageStream? {
        if let known = streams.find(key) { return known }
        guard let route = route(.inbox, key) else { return nil }
        var descriptor = route.descriptor
        if route.isLeaderGuessed { descriptor.leader = nil }
        return streams.add(descriptor, epoch: epoch, sendBuffer, now: now)
    }

    package func receiveStreamResponse(_ body: RawSpan, _ sendBuffer: SendBuffer, now: Instant) {
        do { try streams.receive(body, sendBuffer, now: now) } catch { damagedFrames += 1 }
    }

    /// Call this at `StreamTable.nextDeadline`. Returns the messages that were dropped.
    package func reviewStreams(_ sendBuffer: SendBuffer, now: Instant) -> [[UInt8]] {
        streams.review(map, splitter, sendBuffer, now: now)
    }
}
