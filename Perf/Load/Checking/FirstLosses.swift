import PerfReport

/// Collects the earliest lost messages of a run. Those of QoS 1 and 2 come first.
///
/// Owned by a `LoadOutcome`. It holds at most `LostMessage.listedMax`.
struct FirstLosses: Sendable {
    /// A lost message. `sent` is in nanoseconds since the start.
    private struct Loss: Equatable {
        let isPromised: Bool
        let sent: ClosedRange<Int>?
        let sequence: UInt32
        let stream: Int
        let group: Int

        var rank: (Int, Int, UInt32, Int, Int) {
            (isPromised ? 0 : 1, sent?.upperBound ?? 0, sequence, stream, group)
        }
    }

    private var histories: [PublishHistory] = []
    /// By stream. It is filled at the first loss, when all histories are known.
    private var places: [Int: (history: Int, publisher: Int)] = [:]
    /// In ascending order of their ranks.
    private var losses: [Loss] = []

    mutating func add(_ more: [PublishHistory]) { histories += more }

    mutating func note(_ sequence: UInt32, of stream: Int, for group: Int, isPromised: Bool) {
        if places.isEmpty { findPublishers() }
        let sent = places[stream].flatMap {
            histories[$0.history].sendingTime(of: sequence, by: $0.publisher)
        }
        let loss = Loss(
            isPromised: isPromised, sent: sent, sequence: sequence, stream: stream, group: group)
        guard !losses.contains(loss) else { return }
        losses.insert(loss, at: losses.firstIndex { loss.rank < $0.rank } ?? losses.count)
        if losses.count > LostMessage.listedMax { losses.removeLast() }
    }

    func messages(_ rules: some LossRules) -> [LostMessage] {
        let labels = rules.labels
        return losses.compactMap { loss in
            guard let labels else { return nil }
            let publisher = rules.publisher(of: loss.stream).map {
                "\(labels[$0].name) \(loss.stream + labels[$0].numberOffset)"
            }
            var message = LostMessage(
                publisher: publisher ?? "stream \(loss.stream)", sequence: Int(loss.sequence),
                subscriber: labels[loss.group].name)
            message.sentAfter = loss.sent.map { Double($0.lowerBound) / 1e9 }
            message.sentBefore = loss.sent.map { Double($0.upperBound) / 1e9 }
            return message
        }
    }

    private mutating func findPublishers() {
        for (index, history) in histories.enumerated() {
            for (publisher, stream) in history.streams.values.enumerated() {
                places[Int(stream)] = (index, publisher)
            }
        }
    }
}
