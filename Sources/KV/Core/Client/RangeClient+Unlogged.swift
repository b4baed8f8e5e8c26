import Base

/// Unlogged messages to the inbox ranges; see `UnloggedMessages`.
extension RangeClient {
    /// The stream to the inbox range that holds `key`, or nil if no such range is known.
    package func stream(at key: RawSpan, _ sendBuffer: SendBuffer, now: Instant) -> MessageStream? {
        if let known = unlogged.find(key) { return known }
        guard let route = route(.inbox, key) else { return nil }
        var descriptor = route.descriptor
        if route.isLeaderGuessed { descriptor.leader = nil }
        return unlogged.add(descriptor, epoch: epoch, sendBuffer, now: now)
    }

    package func receiveStreamResponse(_ body: RawSpan, _ sendBuffer: SendBuffer, now: Instant) {
        do { try unlogged.receive(body, sendBuffer, now: now) } catch { damagedFrames += 1 }
    }

    /// Call this at `UnloggedMessages.nextDeadline`. Returns the messages that were dropped.
    package func reviewUnlogged(_ sendBuffer: SendBuffer, now: Instant) -> [[UInt8]] {
        unlogged.review(map, splitter, sendBuffer, now: now)
    }
}
