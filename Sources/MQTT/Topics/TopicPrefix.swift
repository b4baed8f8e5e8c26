import Base

/// The first levels that give a topic or a filter a special meaning. `TopicSyntax` decides which
/// of them a tenant has, and parses what follows.
package enum TopicPrefix: UInt8, CaseIterable, Sendable {
    case share, orderedShare, queue, exclusive, delayed, replay, stream

    private var literal: StaticString {
        switch self {
        case .share: "$share/"
        case .orderedShare: "$oshare/"
        case .queue: "$queue/"
        case .exclusive: "$exclusive/"
        case .delayed: "$delayed/"
        case .replay: "$replay/"
        case .stream: "$stream/"
        }
    }

    private var buffer: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: literal.utf8Start, count: literal.utf8CodeUnitCount)
    }

    /// The level and its slash.
    package var bytes: [UInt8] { Array(buffer) }

    package var isShared: Bool { self == .share || self == .orderedShare }
    package var readsStream: Bool { self == .replay || self == .stream }
    /// Whether it is another way to write a shared subscription, with `ExtendedTopics`.
    package var isGroupAlias: Bool { self == .queue || self == .exclusive }

    package init?(of name: UnsafeRawBufferPointer) {
        guard name.first == UInt8(ascii: "$"),
            let found = Self.allCases.first(where: { name.starts(with: $0.buffer) })
        else { return nil }
        self = found
    }

    package init?(of name: [UInt8]) {
        guard let found = name.withUnsafeBytes({ TopicPrefix(of: $0) }) else { return nil }
        self = found
    }

    /// Divides what follows the prefix of `name` into at most `count` levels and the rest.
    package func split(_ name: [UInt8], levels count: Int) -> [[UInt8]] {
        name.dropFirst(buffer.count)
            .split(separator: UInt8(ascii: "/"), maxSplits: count, omittingEmptySubsequences: false)
            .map(Array.init)
    }
}
