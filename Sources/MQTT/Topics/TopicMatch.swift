import Base

/// Tests whether a filter matches a topic name. This is the reference definition against which
/// tries and indexes are checked.
///
/// Compares level by level, in linear time and without allocation. Filters must not have a `$share`
/// prefix.
@usableFromInline
package enum TopicMatch {
    @usableFromInline
    package static func matches(filter: RawSpan, topic: RawSpan) -> Bool {
        matches(filter, ByteRange(whole: filter), topic: topic, ByteRange(whole: topic))
    }

    /// Matches bytes that are stored in a table or a message, without copying them.
    @usableFromInline
    package static func matches(
        filter: UnsafeRawBufferPointer, topic: UnsafeRawBufferPointer
    ) -> Bool {
        matches(filter: RawSpan(_unsafeBytes: filter), topic: RawSpan(_unsafeBytes: topic))
    }

    /// Matches ranges of buffers.
    @usableFromInline
    package static func matches(
        _ filterBytes: RawSpan, _ filter: ByteRange, topic topicBytes: RawSpan,
        _ topic: ByteRange
    ) -> Bool {
        var filterLevels = TopicLevels(filter)
        var topicLevels = TopicLevels(topic)
        // A wildcard at the first level does not match names that begin with $. Nor does any other
        // first level that begins differently.
        if LevelBytes.begins(topicBytes, topic, with: 0x24),
            !LevelBytes.begins(filterBytes, filter, with: 0x24)
        {
            return false
        }
        while let wanted = filterLevels.next(filterBytes) {
            if LevelBytes.isByte(filterBytes, wanted, 0x23) { return true }
            guard let level = topicLevels.next(topicBytes) else { return false }
            if LevelBytes.isByte(filterBytes, wanted, 0x2B) { continue }
            if !LevelBytes.equal(filterBytes, wanted, topicBytes, level) { return false }
        }
        return topicLevels.next(topicBytes) == nil
    }
}

/// Tests whether every topic name that one filter matches is also matched by another. Used to
/// authorize subscriptions with wildcards.
@usableFromInline
package enum FilterSubset {
    /// True if `bytes` matches nothing that `other` does not match. Both are valid filters without
    /// a `$share` prefix.
    @usableFromInline
    package static func isSubset(_ bytes: RawSpan, of other: RawSpan) -> Bool {
        var inner = TopicLevels(ByteRange(whole: bytes))
        var outer = TopicLevels(ByteRange(whole: other))
        var isFirst = true
        while true {
            let level = inner.next(bytes)
            guard let wanted = outer.next(other) else { return level == nil }
            let isOuterMulti = LevelBytes.isByte(other, wanted, 0x23)
            let isOuterSingle = LevelBytes.isByte(other, wanted, 0x2B)
            if isFirst, let level, LevelBytes.begins(bytes, level, with: 0x24),
                isOuterMulti || isOuterSingle
            {
                return false
            }
            // # also matches the level above it, so it covers an inner filter that ends here.
            if isOuterMulti { return true }
            guard let level else { return false }
            if LevelBytes.isByte(bytes, level, 0x23) {
                // At the first level, # always matches at least one level, so it is equivalent to
                // +/#.
                guard isFirst, isOuterSingle, let next = outer.next(other) else { return false }
                return LevelBytes.isByte(other, next, 0x23)
            }
            isFirst = false
            if isOuterSingle { continue }
            if LevelBytes.isByte(bytes, level, 0x2B)
                || !LevelBytes.equal(bytes, level, other, wanted)
            {
                return false
            }
        }
    }
}
