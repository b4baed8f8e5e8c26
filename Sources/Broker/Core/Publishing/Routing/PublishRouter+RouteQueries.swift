import Base
import Dist
import KV
import MQTT
import Policy

/// Route queries for topics whose ranges do not all have their home on this worker. The topics that
/// were new in a turn are queried together at the end of that turn.
///
/// ```
///   publish a, b, c --> end of turn: exact filters of a, c -> range 1, of b -> range 2
///                                    wildcards of a, b, c  -> each range of the tenant
/// ```
extension PublishRouter {
    /// Called at the end of the turn. Sends one query to each range that may hold matching routes.
    func queryNewTopics() {
        guard routing.hasNewTopics else { return }
        var exact = TopicBatchList<DistRangeStamp>()
        var wildcards = TopicBatchList<[UInt8]>()
        while let abandoned = routing.batchNewTopics(&exact, &wildcards, client) {
            giveUp(abandoned)
        }
        for batch in exact.batches where !queryRange(batch) { giveUp(batch) }
        for batch in wildcards.batches where !queryWildcards(batch) { giveUp(batch) }
    }

    private func queryRange(_ batch: TopicBatch) -> Bool {
        services.sendQuery(
            .dist, batch.key, .match(batch), routing.encodeQuery(batch, part: batch.part))
    }

    private func queryWildcards(_ batch: TopicBatch) -> Bool {
        services.submit(.match(batch)) { token in
            let query = routing.encodeQuery(batch, part: 1)
            return client.queryOverlapping(
                .dist, DistKeys.wildcardBounds(tenant: batch.key), token: token, now: services.now
            ) { $0.append(query) }
        }
    }

    // MARK: Responses

    func handleMatchResponse(_ batch: TopicBatch, _ completion: Completion, _ result: RawSpan) {
        guard completion.status == .done, var response = MatchResponse(result),
            response.count == batch.topics.count
        else { return giveUp(batch) }
        for asked in batch.topics {
            let topic = response.nextTopic(result)
            switch routing.receive(
                topic, of: asked, in: batch, response, completion, result, client)
            {
            case .wait: break
            case .nextPage(let page): if !queryRange(page) { giveUp(asked.id) }
            case .resolved: unpark(asked.id)
            case .failed: giveUp(asked.id)
            }
        }
    }

    private func giveUp(_ batch: TopicBatch) {
        for asked in batch.topics where routing.isOpen(asked) {
            giveUp(asked.id)
        }
    }
}
