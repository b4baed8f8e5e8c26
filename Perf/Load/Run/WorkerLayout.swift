import Base
import EventLoops
import MQTT

/// The memory layout of a loop's clients, publishers and trackers. They are counted first and then
/// allocated once.
///
/// ```
///  clients:     group 0: client loop, loop + L, loop + 2L ... | group 1: ...
///  publishers:  those of the groups that publish, in the same order
///  trackers:    each subscriber's row of streams | one row for a shared group
/// ```
struct WorkerLayout {
    let plan: LoadPlan
    let loop: Int
    private(set) var clientCount = 0
    private(set) var publisherCount = 0
    private(set) var trackerCount = 0
    private(set) var payloadMax = MessageStamp.size
    private var states: [GroupState] = []
    /// The assumed maximum payload size of external publishers, whose sizes are not known in
    /// advance.
    private static let payloadElsewhereMax = 1 << 20

    init(_ plan: LoadPlan, loop: Int) {
        self.plan = plan
        self.loop = loop
        if plan.streamCount == 0 { payloadMax = Self.payloadElsewhereMax }
        for group in plan.groups { add(group) }
    }

    private mutating func add(_ group: ClientGroup) {
        let share = plan.shard.share(of: group.count)
        let own = loop < share.count ? (share.count - loop + plan.loops - 1) / plan.loops : 0
        let clients = Int32(group.owner == nil ? own : 0)
        var state = GroupState(
            total: Int32(group.count), clientBase: Int32(clientCount), clientCount: clients,
            openNext: clients)
        state.checks = StreamCheck(group)
        state.acknowledges = group.acknowledges
        state.respondsLate = !group.responseTime.isInstant
        state.decodeOptions = .client((group.target ?? plan.target).version)
        if state.checks.kind == .shared {
            state.checks.sharedBase = Int32(trackerCount)
            trackerCount += Int(state.checks.streams)
        }
        for position in 0..<own {
            trackerCount += state.checks.trackerCount(index: loop + position * plan.loops)
        }
        if let publishing = group.publishing {
            state.publisherBase = Int32(publisherCount)
            state.publisherCount = Int32(own)
            state.qos = publishing.qos
            state.retain = publishing.retain
            state.payloadBytes = Int32(max(publishing.payloadBytes, MessageStamp.size))
            state.topicsEach = UInt32(clamping: publishing.topicsEach)
            state.windowMax = Int32(publishing.window)
            state.lag = UInt32(publishing.lag)
            state.copies = UInt32(max(publishing.copies, 1))
            state.firstStream = UInt32(publishing.firstStream)
            state.batchBytes = Int32(min(max(262_144 / max(group.count, 1), 4096), 65536))
            publisherCount += own
            payloadMax = max(payloadMax, Int(state.payloadBytes))
        }
        clientCount += Int(clients)
        states.append(state)
    }

    /// The groups whose publishers use the connections of a group, in the order of their ids.
    private func senders(on number: Int) -> [Int] {
        states.indices.filter {
            states[$0].publisherBase >= 0 && plan.groups[$0].owner ?? $0 == number
        }
    }

    func makeGroups() -> UnsafeMutablePointer<GroupState> {
        let position = UnsafeMutablePointer<GroupState>.allocate(capacity: max(states.count, 1))
        for (index, state) in states.enumerated() {
            (position + index).initialize(to: state)
            if state.checks.kind == .shared {
                let count = Int(state.clientCount) * Int(state.checks.streams)
                let seen = UnsafeMutablePointer<UInt32>.allocate(capacity: max(count, 1))
                seen.initialize(repeating: 0, count: max(count, 1))
                position[index].checks.lastSeen = seen
            }
        }
        return position
    }

    func makeClients() -> UnsafeMutablePointer<LoadClient> {
        let slot = UnsafeMutablePointer<LoadClient>.allocate(capacity: max(clientCount, 1))
        var tracker = 0
        for (number, state) in states.enumerated() {
            if state.checks.kind == .shared { tracker += Int(state.checks.streams) }
            let first = senders(on: number).first
            for position in 0..<Int(state.clientCount) {
                let index = plan.share(of: number).lowerBound + loop + position * plan.loops
                var client = LoadClient(index: Int32(index), group: Int16(number))
                client.usesFrames = plan.target(of: number).webSocketPath != nil
                client.connectsPerMessage = plan.groups[number].connectsPerMessage
                if let first { client.publisher = states[first].publisherBase + Int32(position) }
                client.tracker = Int32(tracker)
                tracker += state.checks.trackerCount(index: index)
                (slot + Int(state.clientBase) + position).initialize(to: client)
            }
        }
        return slot
    }

    func makeTrackers() -> UnsafeMutablePointer<StreamTracker> {
        let position = UnsafeMutablePointer<StreamTracker>.allocate(capacity: max(trackerCount, 1))
        position.initialize(repeating: StreamTracker(), count: max(trackerCount, 1))
        return position
    }

    func makePublishers() -> (UnsafeMutablePointer<Publisher>, UnsafeMutableRawPointer) {
        let slot = UnsafeMutablePointer<Publisher>.allocate(capacity: max(publisherCount, 1))
        var templates = ByteWriter()
        var random = SeededRandom(seed: plan.seed)
        for (number, state) in states.enumerated() where state.publisherBase >= 0 {
            let group = plan.groups[number]
            let senders = senders(on: group.owner ?? number)
            let idsBefore = senders.filter { $0 < number }.reduce(0) { $0 + states[$1].windowMax }
            let next = senders.first { $0 > number }
            for position in 0..<Int(state.publisherCount) {
                let index = plan.share(of: number).lowerBound + loop + position * plan.loops
                var publisher = Publisher(
                    client: states[group.owner ?? number].clientBase + Int32(position),
                    group: Int16(number),
                    ordinal: Int32(plan.shard.ordinal(of: index, among: group.count)),
                    stream: state.firstStream + UInt32(index))
                publisher.window = PacketIDWindow(base: UInt16(idsBefore))
                if let next { publisher.next = states[next].publisherBase + Int32(position) }
                if let publishing = group.publishing, publishing.topic.isFixed,
                    publishing.payload == nil
                {
                    var topic = publishing.topic.text(
                        group.values(index, plan.target, &random), &random)
                    if state.topicsEach > 1 { topic += TopicCounter.level }
                    publisher.adopt(topic, state, plan.target(of: number).version, &templates)
                }
                (slot + Int(state.publisherBase) + position).initialize(to: publisher)
            }
        }
        let bytes = UnsafeMutableRawPointer.allocate(
            byteCount: max(templates.count, 1), alignment: 16)
        bytes.copyMemory(from: templates.bytes.baseAddress!, byteCount: templates.count)
        return (slot, bytes)
    }
}

extension ClientGroup {
    /// The placeholder values for a client's patterns.
    func values(
        _ index: Int, _ target: TargetOptions, _ random: inout SeededRandom
    ) -> PatternValues {
        var values = PatternValues(number: firstNumber + index)
        let target = self.target ?? target
        if let username = target.username { values.username = username.text(values, &random) }
        if index < target.logins.count { values.username = Array(target.logins[index].user.utf8) }
        values.clientID = clientID.text(values, &random)
        return values
    }

    /// One context for all clients, one for each if their certificates differ, or none without TLS.
    func makeContexts(_ common: TargetOptions, _ shard: Shard) throws -> [TLSContext] {
        guard owner == nil, var options = (target ?? common).tls else { return [] }
        guard target?.expandsSecrets == true, let files = options.certificate,
            files.chain.contains("%")
        else { return [try .client(options)] }
        var random = SeededRandom(seed: 0)
        return try shard.share(of: count).map { index in
            let paths = [files.chain, files.key].map {
                String(
                    decoding: TextPattern($0).text(values(index, common, &random), &random),
                    as: UTF8.self)
            }
            options.certificate = TLSCertificateFiles(chain: paths[0], key: paths[1])
            return try .client(options)
        }
    }
}

extension Publisher {
    /// Writes the constant part of this publisher's packets.
    fileprivate mutating func adopt(
        _ topic: [UInt8], _ group: GroupState, _ version: ProtocolVersion,
        _ templates: inout ByteWriter
    ) {
        let fields = PublishFields(
            version: version, qos: group.qos, dup: false, retain: group.retain, packetID: 0,
            topicAlias: 0, messageExpiry: nil)
        let none = UnsafeBufferPointer<UInt32>(start: nil, count: 0)
        let plan = PublishEncoding(
            fields, topicSize: topic.count + 2, forwardedSize: 0,
            payloadSize: Int(group.payloadBytes), subscriptionIDs: none)
        template = Int32(templates.count)
        packetSize = Int32(plan.totalSize)
        packetIDOffset = Int32(plan.packetIDOffset)
        payloadOffset = Int32(plan.headerSize)
        // The packet identifier and, in MQTT 5, an empty property list follow the topic.
        topicEnd = payloadOffset - (group.qos == .atMostOnce ? 0 : 2) - (version == .v5 ? 1 : 0)
        var prefixed = ByteWriter()
        prefixed.append(lengthPrefixed16: topic)
        templates.append(count: plan.headerSize) {
            plan.writeHeader(
                to: $0, topic: prefixed.bytes,
                forwarded: UnsafeRawBufferPointer(start: nil, count: 0), subscriptionIDs: none)
        }
    }
}
