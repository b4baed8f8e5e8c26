import Base
import Dist
import KV
import MQTT
import Policy

/// Topics that stand in one question to one range, or to all ranges of a tenant's wildcards, in the
/// order of their answers.
final class TopicBatch {
    struct Topic {
        let id: QueryID
        /// Answers of an earlier attempt are ignored.
        let attempt: UInt32
    }

    /// Topics and their bytes in one question; with more, another one is asked.
    static let topicsMax = 256
    static let bytesMax = 64 << 10

    /// The part of each topic's question: the exact filter (0), a further page of a part, or
    /// wildcard ranges as they answer (-1).
    let part: Int
    /// The range that the exact filters of several topics were in. If it was cut since, some of
    /// them are elsewhere, and all are asked for again.
    let stamp: DistRangeStamp?
    /// Where the range is found from.
    let key: [UInt8]
    fileprivate(set) var topics: [Topic] = []
    fileprivate var bytes = 0

    init(part: Int, stamp: DistRangeStamp?, key: [UInt8]) {
        self.part = part
        self.stamp = stamp
        self.key = key
    }
}

/// Questions about topics whose ranges are not all homed here: those that were new in a turn are
/// asked for together at its end.
///
/// ```
///  publish a, b, c  -->  end of turn: exact filters of a, c -> range 1    of b -> range 2
///                                     wildcards of a, b, c  -> each range of the tenant's
/// ```
extension Worker {
    func openQuery(_ message: borrowing Message) -> QueryID? {
        let name = tenantBytes(message.tenant)
        let known = lastParts?.tenant == message.tenant.index ? lastParts?.parts : nil
        let parts = known ?? queryParts(of: name)
        lastParts = (message.tenant.index, parts)
        let id = routes.beginQuery(
            tenant: UInt32(bitPattern: message.tenant.index), tenantName: name,
            topic: message.topicName, parts: parts.count)
        guard let id else { return nil }
        matches.open(id, MatchState(parts: parts))
        newTopics.append(id)
        return id
    }

    private func queryParts(of tenant: [UInt8]) -> QueryParts {
        let bounds = DistKeys.wildcardBounds(tenant: tenant)
        return QueryParts(ranges: client.map.overlapping(.dist, bounds).count)
    }

    /// End of turn: one question to each range that may know.
    func askNewTopics() {
        guard !newTopics.isEmpty else { return }
        lastParts = nil
        var exact = BatchList<DistRangeStamp>()
        var wildcards = BatchList<[UInt8]>()
        for id in newTopics {
            guard matches.isOpen(id), let (tenant, topic) = routes.topic(of: id) else {
                continue
            }
            let key = DistKeys.exactKey(tenant: tenant, topic: topic)
            // Nobody waits where the message that asked found no room.
            guard !matches[id].parked.isEmpty, let range = client.map.descriptor(.dist, at: key)
            else {
                giveUp(id)
                continue
            }
            matches[id].askedCount = matches[id].parked.count
            let stamp = DistRangeStamp(range: range.id, boundaryVersion: range.boundaryVersion)
            let asked = TopicBatch.Topic(id: id, attempt: matches[id].attempt)
            exact.add(asked, topic.count, stamp) { TopicBatch(part: 0, stamp: stamp, key: key) }
            wildcards.add(asked, topic.count, tenant) {
                TopicBatch(part: -1, stamp: nil, key: tenant)
            }
        }
        newTopics.removeAll(keepingCapacity: true)
        for batch in exact.batches where !askExact(batch) { giveUp(batch) }
        for batch in wildcards.batches where !askWildcards(batch) { giveUp(batch) }
    }

    private func askExact(_ batch: TopicBatch) -> Bool {
        ask(.dist, batch.key, .match(batch), query(batch, part: 0, .exact))
    }

    private func askWildcards(_ batch: TopicBatch) -> Bool {
        guard operations.count < WorkerLimits.operationsMax else { return false }
        let token = operations.insert(.match(batch))
        let query = query(batch, part: 1, .wildcard)
        let refusal = client.queryOverlapping(
            .dist, DistKeys.wildcardBounds(tenant: batch.key), token: UInt64(token), now: now
        ) { $0.append(query) }
        if refusal != nil { operations.remove(token) }
        return refusal == nil
    }

    private func query(_ batch: TopicBatch, part: Int, _ areas: MatchAreas) -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        let mark = DistQuery.beginMatch(&writer)
        for topic in batch.topics {
            routes.writeTopic(topic.id, part: part, areas: areas, into: &writer)
        }
        DistQuery.endMatch(&writer, at: mark, count: batch.topics.count)
        return writer.array
    }

    // MARK: Answers

    func matchAnswered(_ batch: TopicBatch, _ completion: Completion, _ result: RawSpan) {
        guard completion.status == .done, var response = MatchResponse(result),
            response.count == batch.topics.count
        else { return giveUp(batch) }
        let isCut = batch.topics.count > 1 && batch.stamp.map { $0 != response.stamp } == true
        for asked in batch.topics {
            let topic = response.nextTopic(result)
            guard matches.isOpen(asked) else { continue }
            if isCut {
                beginAgain(asked.id)
            } else if let topic {
                take(topic, response, of: asked, part: batch.part, completion, result)
            } else {
                giveUp(asked.id)
            }
        }
    }

    private func giveUp(_ batch: TopicBatch) {
        for asked in batch.topics where matches.isOpen(asked) {
            giveUp(asked.id)
        }
    }

    private func take(
        _ topic: TopicResponse, _ response: MatchResponse, of asked: TopicBatch.Topic, part: Int,
        _ completion: Completion, _ result: RawSpan
    ) {
        let id = asked.id
        var part = part
        if part < 0 {
            let next = matches[id].parts.take(outstanding: Int(completion.outstanding))
            guard let next else { return beginAgain(id) }
            part = next
        }
        let progress = routes.receiveResponse(
            id, part: part, stamp: response.stamp, patchNumber: response.patchNumber, topic: topic,
            bytes: result)
        switch progress {
        case .waiting, .unknown: break
        case .more: askMore(asked, part: part, response.stamp.range)
        case .beginAgain: beginAgain(id)
        case .done: unpark(id)
        case .failed: giveUp(id)
        }
    }

    private func askMore(_ asked: TopicBatch.Topic, part: Int, _ range: RangeID) {
        guard let descriptor = client.map.descriptor(range) else { return beginAgain(asked.id) }
        var key = descriptor.bounds.start
        if part == 0, let (tenant, topic) = routes.topic(of: asked.id) {
            key = DistKeys.exactKey(tenant: tenant, topic: topic)
        }
        let batch = TopicBatch(part: part, stamp: nil, key: key)
        batch.topics = [asked]
        let areas: MatchAreas = part == 0 ? .exact : .wildcard
        let isAsked = ask(.dist, key, .match(batch), query(batch, part: part, areas))
        if !isAsked { giveUp(asked.id) }
    }

    /// What was answered is void: the topic is asked for like a new one.
    private func beginAgain(_ id: QueryID) {
        guard matches.isOpen(id), let (tenant, _) = routes.topic(of: id) else { return }
        let parts = queryParts(of: tenant)
        matches[id].attempt += 1
        matches[id].parts = parts
        routes.restartQuery(id, parts: parts.count)
        newTopics.append(id)
    }
}

/// Batches in the order in which they were begun; the newest of a group is found by its key.
private struct BatchList<Key: Hashable> {
    private(set) var batches: [TopicBatch] = []
    private var newest: [Key: TopicBatch] = [:]
    private var last: (key: Key, batch: TopicBatch)?

    mutating func add(
        _ topic: TopicBatch.Topic, _ size: Int, _ key: Key, _ make: () -> TopicBatch
    ) {
        var batch = last?.key == key ? last?.batch : newest[key]
        if let known = batch,
            known.topics.count >= TopicBatch.topicsMax
                || known.bytes + size > TopicBatch.bytesMax
        {
            batch = nil
        }
        let chosen = batch ?? make()
        if batch == nil {
            batches.append(chosen)
            newest[key] = chosen
        }
        last = (key, chosen)
        chosen.topics.append(topic)
        chosen.bytes += size
    }
}
