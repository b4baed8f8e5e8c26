import Base
import MQTT

/// A topic or a filter, divided into its prefix and its inner part. See `TopicSyntax`.
package struct ParsedTopic: Equatable, Sendable {
    /// The prefix, with its arguments.
    package indirect enum Kind: Equatable, Sendable {
        case plain
        /// `seconds` is nil once the message is stored.
        case delayed(seconds: UInt64?)
        /// `isNamedQueue` means that `$queue/GROUP` is the same subscription.
        case shared(TopicPrefix, group: [UInt8], isNamedQueue: Bool)
        /// `start` is nil in the form `$stream`.
        case replay(stream: [UInt8], start: [UInt8]?, showsPosition: Bool)
    }

    private static var slash: [UInt8] { [UInt8(ascii: "/")] }

    package let kind: Kind
    /// The topic of the message, or the filter of the messages' topics.
    package var inner: [UInt8]

    package init(_ inner: [UInt8], _ kind: Kind = .plain) {
        self.kind = kind
        self.inner = inner
    }

    /// Parses `$replay/NAME/START/+/FILTER`, the same with `-`, or `$stream/NAME[/FILTER]`.
    package init?(replay filter: [UInt8]) {
        guard let prefix = TopicPrefix(of: filter), prefix.readsStream else { return nil }
        let levels = prefix.split(filter, levels: prefix == .stream ? 1 : 3)
        if prefix == .stream {
            kind = .replay(stream: levels[0], start: nil, showsPosition: false)
            inner = levels.count == 1 ? Array("#".utf8) : levels[1]
        } else {
            guard levels.count == 4 else { return nil }
            let showsPosition = levels[2].elementsEqual("+".utf8)
            guard showsPosition || levels[2].elementsEqual("-".utf8) else { return nil }
            kind = .replay(stream: levels[0], start: levels[1], showsPosition: showsPosition)
            inner = levels[3]
        }
        if inner.isEmpty || TopicPrefix(of: inner)?.isShared == true { return nil }
    }

    /// The name of a shared subscription, however it was written. Nil for anything else.
    package var sharedName: [UInt8]? {
        guard case .shared(let prefix, let group, _) = kind else { return nil }
        return prefix.bytes + group + Self.slash + inner
    }

    package var isShared: Bool { if case .shared = kind { true } else { false } }

    /// `$stream/NAME` for a replay. Its reader must be allowed to subscribe to that.
    package var streamTopic: [UInt8]? {
        guard case .replay(let stream, _, _) = kind else { return nil }
        return TopicPrefix.stream.bytes + stream
    }

    /// Every way to write this with a prefix. A rule that denies one of them denies all, so that a
    /// client cannot get around it.
    var spellings: [[UInt8]] {
        func spell(_ prefix: TopicPrefix, _ levels: [UInt8]...) -> [UInt8] {
            prefix.bytes + levels.joined(separator: Self.slash)
        }
        switch kind {
        case .plain: return []
        case .delayed(let seconds):
            let number = seconds.map { String($0) } ?? "+"
            return [spell(.delayed, Array(number.utf8), inner)]
        case .shared(let prefix, let group, let isNamedQueue):
            let name = spell(prefix, group, inner)
            if isNamedQueue { return [name, spell(.queue, group), spell(.queue, group, inner)] }
            let alias = group + Self.slash + inner
            return prefix == .share && TopicPrefix(of: alias)?.isGroupAlias == true
                ? [name, alias] : [name]
        case .replay(let stream, let start, _):
            // A user property can start the form `$stream` anywhere. Both `+` and `-` cover `-`.
            let start = start ?? Array("earliest".utf8)
            return [
                spell(.stream, stream, inner),
                spell(.replay, stream, start, Array("-".utf8), inner),
            ]
        }
    }
}
