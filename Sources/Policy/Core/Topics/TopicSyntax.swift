import Base
import MQTT

/// Parses the topics and filters of one tenant. MQTT, the API and the diagnostic tools all use it.
///
/// | written | means | needs |
/// |---|---|---|
/// | `$delayed/SECONDS/TOPIC` | a delayed message | `ExtendedTopics` |
/// | `$share/GROUP/FILTER`, `$oshare/GROUP/FILTER` | a shared subscription | |
/// | `$exclusive/FILTER` | `$share/$exclusive/FILTER` | `ExtendedTopics` |
/// | `$queue/FILTER` | `$share/$queue/FILTER` | `ExtendedTopics` |
/// | `$queue/NAME[/FILTER]` | the declared group NAME | `QueuePrefix: named` too |
/// | `$replay/...`, `$stream/...` | a replay | a stream, now or earlier |
///
/// Without what it needs, a prefix is an ordinary level.
package struct TopicSyntax: Sendable {
    /// Says how to write a topic or a filter with its prefix.
    package struct Fault: Error, Equatable {
        package let remedy: String

        package static let delay = Fault(remedy: "write $delayed/SECONDS/TOPIC")
        package static let groupAlias = Fault(
            remedy: "write $exclusive/FILTER or $queue/FILTER, without No Local; with "
                + "QueuePrefix=named, write $queue/NAME of a declared group")
        package static let replay = Fault(
            remedy: "write $replay/NAME/START/+/FILTER or $stream/NAME/FILTER, "
                + "outside a shared subscription")
    }

    private let tenant: TenantName
    private let isExtended: Bool
    private let namesQueues: Bool
    private let configuration: StoredConfiguration?

    /// Only filters need the configuration.
    package init(
        _ tenant: TenantName, _ settings: TenantSettings, _ configuration: StoredConfiguration?
    ) {
        self.tenant = tenant
        isExtended = settings.extendedTopics
        namesQueues = settings.extendedTopics && settings.namesQueues
        self.configuration = configuration
    }

    package func parse(topic: [UInt8]) throws(Fault) -> ParsedTopic {
        guard isExtended, TopicPrefix(of: topic) == .delayed else { return ParsedTopic(topic) }
        let levels = TopicPrefix.delayed.split(topic, levels: 1)
        guard levels.count == 2, !levels[1].isEmpty, TopicPrefix(of: levels[1]) != .delayed,
            levels[0].allSatisfy({ $0 &- UInt8(ascii: "0") < 10 }),
            let seconds = Int64(String(decoding: levels[0], as: UTF8.self))
        else { throw .delay }
        return ParsedTopic(levels[1], .delayed(seconds: UInt64(seconds)))
    }

    /// The caller checks the rules of the protocol. A filter that breaks them counts as plain.
    package func parse(filter: [UInt8]) throws(Fault) -> ParsedTopic {
        guard let prefix = TopicPrefix(of: filter), TopicFilter.isValid(filter) else {
            return ParsedTopic(filter)
        }
        switch prefix {
        case .share, .orderedShare:
            let shared = parse(sharedName: filter)
            if TopicPrefix(of: shared.inner)?.readsStream == true, hasStreams { throw .replay }
            return shared
        case .queue, .exclusive:
            return isExtended ? try parse(alias: filter, prefix) : ParsedTopic(filter)
        case .replay, .stream:
            guard hasStreams else { return ParsedTopic(filter) }
            guard let replay = ParsedTopic(replay: filter) else { throw .replay }
            return replay
        case .delayed: return ParsedTopic(filter)
        }
    }

    /// Parses the valid name of a shared subscription.
    package func parse(sharedName name: [UInt8]) -> ParsedTopic {
        let prefix = TopicPrefix(of: name) ?? .share
        let levels = prefix.split(name, levels: 1)
        let isNamedQueue = namesQueues && subscription(ofDeclared: levels[0]) == name
        return ParsedTopic(levels[1], .shared(prefix, group: levels[0], isNamedQueue: isNamedQueue))
    }

    private func parse(alias: [UInt8], _ prefix: TopicPrefix) throws(Fault) -> ParsedTopic {
        var name = TopicPrefix.share.bytes + alias
        if namesQueues, prefix == .queue {
            let levels = prefix.split(alias, levels: 1)
            guard let declared = subscription(ofDeclared: levels[0]),
                levels.count == 1 || TopicPrefix.share.split(declared, levels: 1) == levels
            else { throw .groupAlias }
            name = declared
        }
        guard TopicFilter.isValid(name) else { throw .groupAlias }
        let shared = parse(sharedName: name)
        if let nested = TopicPrefix(of: shared.inner), nested != .delayed { throw .groupAlias }
        return shared
    }

    // MARK: Mount points

    /// The full form of a topic that a mounted client has written. An invalid one stays invalid.
    package func mount(topic: [UInt8], at mountPoint: MountPoint) -> [UInt8] {
        guard isExtended, TopicPrefix(of: topic) == .delayed else {
            return mountPoint.prefix + topic
        }
        guard let parsed = try? parse(topic: topic) else { return topic }
        return topic.dropLast(parsed.inner.count) + mountPoint.prefix + parsed.inner
    }

    /// The same for a filter. The caller must check that the mount point contains the parsed
    /// result, because `$queue/NAME` stands for a filter that the client has not written.
    package func mount(filter: [UInt8], at mountPoint: MountPoint) -> [UInt8] {
        guard TopicFilter.isValid(filter) else { return filter }
        guard let prefix = TopicPrefix(of: filter), let count = argumentCount(of: prefix) else {
            return mountPoint.prefix + filter
        }
        var levels = prefix.split(filter, levels: count)
        if prefix == .stream, levels.count == count { levels.append(Array("#".utf8)) }
        guard levels.count > count, !levels[count].isEmpty else { return filter }
        levels[count] = mountPoint.prefix + levels[count]
        return prefix.bytes + levels.joined(separator: "/".utf8)
    }

    /// The levels between a prefix and its filter. Nil if the prefix is an ordinary level.
    private func argumentCount(of prefix: TopicPrefix) -> Int? {
        switch prefix {
        case .share, .orderedShare: 1
        case .queue: namesQueues ? 1 : isExtended ? 0 : nil
        case .exclusive: isExtended ? 0 : nil
        case .replay: hasStreams ? 3 : nil
        case .stream: hasStreams ? 1 : nil
        case .delayed: nil
        }
    }

    // MARK: Streams and declared groups

    /// Whether a replay gets the messages on a topic: its stream keeps them and its filter matches.
    package func delivers(_ topic: [UInt8], to replay: ParsedTopic) -> Bool {
        guard case .replay(let name, _, _) = replay.kind,
            let stream = configuration?.stream(String(decoding: name, as: UTF8.self), in: tenant)
        else { return false }
        return stream.record.keeps(topic)
            && TopicMatch.matches(filter: replay.inner.span.bytes, topic: topic.span.bytes)
    }

    package var hasStreams: Bool { configuration?.count(of: .stream, in: .only(tenant)) ?? 0 > 0 }

    private func subscription(ofDeclared group: [UInt8]) -> [UInt8]? {
        configuration?.group(String(decoding: group, as: UTF8.self), in: tenant)
            .map { Array($0.record.subscription.utf8) }
    }
}
