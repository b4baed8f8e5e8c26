import Base
import Inbox
import MQTT
import Policy

/// Counts gaps, and tells those that no message follows.
extension StreamReaders {
    /// How long a gap waits for a real message to carry its mark.
    private static var noticeDelay: Duration { .seconds(3) }

    /// The number of missed messages is unknown, so a gap counts as one drop.
    func reportGap(in stream: String, _ session: SessionHandle) {
        services.metrics[.streamGaps] &+= 1
        let cause = EventCause(
            "the stream '\(stream)' no longer has messages that this reader has not "
                + "read; see its keep"
        )
        services.countDrop(
            .expired, kind: .storedDropped, session.pointee.tenant,
            client: session.pointee.publisherHash
        ) {
            services.record(session, because: cause.named("STREAM_GAP")) {
                .session(.storedDropped(reason: .expired))
            }
        }
    }

    /// Call this after each page. Only the form with positions can tell a notice from a message.
    func planNotice(_ subscription: StreamSubscription) {
        if subscription.reader.untoldGaps.isEmpty {
            subscription.noticeAt = nil
        } else if subscription.noticeAt == nil, subscription.filter.showsPosition {
            subscription.noticeAt = services.now + Self.noticeDelay
            awaitingNotice[subscription.serial] = subscription
        }
    }

    /// A notice goes out with a page, so an idle subscription reads one.
    func wakeForNotices() {
        awaitingNotice = awaitingNotice.filter {
            $0.value.phase != .ended && $0.value.noticeAt ?? .distantFuture != .distantFuture
        }
        for one in awaitingNotice.values.sorted(by: { $0.serial < $1.serial })
        where one.isNoticeDue(at: services.now) { readAgain(one) }
    }

    /// Call this when a queued message is dropped because it is too large, or because its reader
    /// may not read the stream.
    func recordLoss(of origin: ParsedTopic, _ session: SessionRef) {
        let all = subscriptions(of: session)
        // The queue of a resumed session may be sent before its replays are known.
        if all.isEmpty { earlyLosses[session, default: []].insert(origin.streamTopic ?? []) }
        for one in all where one.filter.accessTopic == origin.streamTopic {
            one.loss = .unmarked
            readAgain(one)
        }
    }

    private func readAgain(_ subscription: StreamSubscription) {
        guard subscription.phase == .idle else { return }
        subscription.catchUpWithTails()
        subscription.reader.resume(subscription.reader.current)
        schedule(subscription)
    }
}
