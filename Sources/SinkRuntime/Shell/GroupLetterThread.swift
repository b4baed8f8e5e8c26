import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// Makes dead letters of the messages that have exceeded their group's `maxDeliveries`.
///
/// A node has this thread from when the first such group is declared. Only the supervising node
/// acts. Two at once could store a letter twice, but lose none.
struct GroupLetterThread {
    /// A failed message holds up its key for at most about this long.
    private static let interval = Duration.milliseconds(500)
    /// Bounds the queries in flight. The interval is waited for each such part of the groups.
    private static let groupsAtOnce = 512
    private static let logSeconds: UInt64 = 60

    private let environment: SinkEnvironment
    private let channel: NodeChannel
    /// By group, when the next line may be logged. Entries are removed once that time has passed.
    private var quietUntil: [StoredKey: WallTime] = [:]

    private init(environment: SinkEnvironment, channel: NodeChannel) {
        self.environment = environment
        self.channel = channel
    }

    static func groups(in configuration: StoredConfiguration) -> [StoredGroup] {
        configuration.groups().map(\.record).filter { $0.deliveriesMax > 0 && !$0.isDeleted }
    }

    /// Returns false if the thread could not be started.
    static func start(_ environment: SinkEnvironment) -> Bool {
        guard let channel = try? NodeChannel(environment.gateway) else { return false }
        return channel.runtime.start(name: "apus-groups") {
            var thread = GroupLetterThread(environment: environment, channel: channel)
            thread.run()
        }
    }

    private mutating func run() {
        var rest: ArraySlice<StoredGroup> = []
        while !environment.isStopping {
            if rest.isEmpty, isSupervisor {
                rest = Self.groups(in: channel.configuration.snapshot)[...]
            }
            let part = Array(rest.prefix(Self.groupsAtOnce))
            rest = rest.dropFirst(part.count)
            if !serve(part) { channel.runtime.wait(for: Self.interval) }
        }
    }

    private var isSupervisor: Bool {
        channel.ask(.repair(.status)).bytes.flatMap(RepairStatus.init)?.isSupervisor == true
    }

    /// Each group gets one batch in turn. Returns whether a letter was stored. A batch that fails
    /// is tried again in the next pass.
    private mutating func serve(_ groups: [StoredGroup]) -> Bool {
        let queues = groups.map { ManagedQueue($0.queue, channel) }
        let responses = channel.wait(for: queues.map { $0.send(.groupState($0.session)) })
        var hasStored = false
        for (group, response) in zip(groups, responses) {
            guard let state = response?.bytes.flatMap(GroupState.decode), !state.failed.isEmpty,
                let letter = try? GroupFailures(group, channel).storeLetters(for: state).first
            else { continue }
            CoverageMark.groupDeadLetter.reach()
            hasStored = true
            log(letter, of: group)
        }
        return hasStored
    }

    private mutating func log(_ letter: DeadLetter, of group: StoredGroup) {
        let now = environment.node.wallTime()
        quietUntil = quietUntil.filter { $0.value > now }
        guard quietUntil[group.key] == nil else { return }
        quietUntil[group.key] = now.advanced(bySeconds: Self.logSeconds)
        let topic = String(decoding: letter.message.topic, as: UTF8.self).escapedForLog
        environment.node.log(
            .notice,
            "GROUP_DEAD_LETTER \(group.subject) of tenant '\(group.tenant)' has a dead letter on "
                + "'\(topic)': \(letter.reason)")
    }
}
