import Base
import Sinks

/// The senders whose messages have lately got a handler error. A few are bad devices, and more are
/// a partial outage.
///
/// A *suspect* fails, but is not known to be at fault. Each needs twenty *witnesses*: other
/// publishers that were accepted meanwhile, each on another topic. An outage adds suspects faster.
///
/// Owned by a `RefusalRun`, with at most `countMax` senders and `probesMax` witnesses.
struct FailingSenders {
    private struct Sender {
        let publisher: TenantScoped
        /// Set if the publisher had only one message waiting on this topic. Some devices take a new
        /// client ID for each message, so only the topic identifies them.
        let topic: TenantScoped?
        let failedAt: Instant
        /// Whether none of its messages has been accepted since.
        var isFailing = true
        /// Whether it has failed while nearly all other senders were accepted.
        var isAtFault = false
        /// Whether it had its witnesses then. Otherwise too few publishers were waiting.
        var hadWitnesses = false

        func hasSent(_ message: SinkMessage) -> Bool {
            message.scopedPublisher == publisher || message.scopedTopic == topic
        }
    }

    /// Longer than the pause between two rounds of probes.
    private static let memoryTime = SinkLimits.retryDelayMax * 2

    /// More than a round of probes can blame.
    private static let countMax =
        PublisherProbes.probesMax / PublisherProbes.acceptancesPerFailure + 2

    /// The latest failure is last.
    private var senders: [Sender] = []
    /// Since the oldest suspect began to fail. Both sets have the same size.
    private var witnesses = (publishers: Set<TenantScoped>(), topics: Set<TenantScoped>())

    var isEmpty: Bool { senders.isEmpty }
    /// Those that could belong to a partial outage.
    var count: Int { senders.count { $0.isFailing && !$0.hadWitnesses } }
    var countAtFault: Int { senders.count { $0.isFailing && $0.isAtFault } }
    private var suspectCount: Int { senders.count { $0.isFailing && !$0.isAtFault } }

    /// Whether every failing sender is a known bad device, or has its witnesses.
    var areAllAtFault: Bool {
        witnesses.publishers.count >= suspectCount * PublisherProbes.acceptancesPerFailure
    }

    func isAtFault(for message: SinkMessage) -> Bool {
        senders.contains { $0.isAtFault && $0.hasSent(message) }
    }

    mutating func recordFailure(at offset: Int, in waiting: WaitingMessages, now: Instant) {
        if suspectCount == 0 { witnesses = ([], []) }
        let message = waiting[offset]
        let isRegular = (offset + 1..<waiting.count).contains {
            waiting[$0].scopedPublisher == message.scopedPublisher
                && waiting[$0].scopedTopic == message.scopedTopic
        }
        let sender = Sender(
            publisher: message.scopedPublisher, topic: isRegular ? nil : message.scopedTopic,
            failedAt: now,
            isAtFault: isAtFault(for: message),
            hadWitnesses: senders.contains { $0.hadWitnesses && $0.hasSent(message) })
        senders = senders.filter { !$0.hasSent(message) }.suffix(Self.countMax - 1)
        senders.append(sender)
    }

    mutating func recordAcceptance(of message: SinkMessage) {
        for index in senders.indices where senders[index].hasSent(message) {
            senders[index].isFailing = false
        }
        guard witnesses.publishers.count < PublisherProbes.probesMax, suspectCount > 0,
            !witnesses.topics.contains(message.scopedTopic),
            witnesses.publishers.insert(message.scopedPublisher).inserted
        else { return }
        witnesses.topics.insert(message.scopedTopic)
    }

    mutating func blameAll() {
        let hasWitnesses = areAllAtFault
        for index in senders.indices where senders[index].isFailing && !senders[index].isAtFault {
            senders[index].isAtFault = true
            senders[index].hadWitnesses = hasWitnesses
        }
    }

    mutating func blame(senderOf message: SinkMessage) {
        for index in senders.indices where senders[index].hasSent(message) {
            senders[index].isAtFault = true
        }
    }

    mutating func forgetOld(now: Instant) {
        senders.removeAll { now - $0.failedAt > Self.memoryTime }
    }
}
