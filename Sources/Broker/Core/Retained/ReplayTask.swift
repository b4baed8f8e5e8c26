import MQTT
import Retain

/// Retained messages being sent to a new subscription, page by page.
final class ReplayTask {
    let session: SessionRef
    let filter: [UInt8]
    let maximumQoS: QoS
    let subscriptionID: UInt32
    let isWildcard: Bool
    /// A filter with wildcards is asked of every range in turn, one without of its topic's.
    var position = RetainPosition()
    /// The range whose version is asked for before the replay waits; nil when it does not.
    var survey: [UInt8]?
    private var isSurveyed = false
    /// Where versions stood when the replay began, by the first keys of ranges, in their order.
    private var snapshots: [(key: [UInt8], version: UInt64)] = []
    /// Messages that the tenant's limit leaves.
    var left: Int
    var sent = 0
    /// Messages that its page under way may bring.
    var asked = 0
    /// The range asked last did not answer; that has been reported.
    var isFailing = false
    /// Messages on their way into the session's own inbox.
    var inserting = 0
    var hasEnded = false
    /// Its SUBSCRIBE, as long as the connection is held back for it.
    var holder: SubscribeTask?
    /// The filter was unsubscribed, or subscribed to again: nothing more of this one is sent.
    var isCancelled = false

    init(
        session: SessionRef, filter: [UInt8], maximumQoS: QoS, subscriptionID: UInt32, left: Int
    ) {
        self.session = session
        self.filter = filter
        self.maximumQoS = maximumQoS
        self.subscriptionID = subscriptionID
        self.left = left
        isWildcard = filter.contains(0x2B) || filter.contains(0x23)
    }

    /// Passes a page, as `RetainPosition.advance` does. False if no other is to follow.
    func advance(to cursor: [UInt8]?, rangeEnd: [UInt8]?) -> Bool {
        left > 0 && position.advance(to: cursor, rangeEnd: isWildcard ? rangeEnd : nil)
    }

    // MARK: What comes live instead

    /// Newest version that is replayed from the range whose turn it is, which stands at `version`
    /// now. What is retained later comes live: the route held before the first range was asked.
    func snapshot(_ version: UInt64) -> UInt64 {
        let key = position.key
        if let known = snapshots.last(where: {
            isSurveyed ? !key.lexicographicallyPrecedes($0.key) : $0.key == key
        }) {
            return known.version
        }
        snapshots.append((key, version))
        return version
    }

    /// Where ranges stand is to be learned before the replay waits for its client: from its own on
    /// if that has not answered yet, else from the one behind. False if it is known.
    func beginSurvey() -> Bool {
        guard !isSurveyed else { return false }
        survey = snapshots.last?.key == position.key ? position.nextKey : position.key
        return survey != nil
    }

    func surveyed(_ version: UInt64, next: [UInt8]?) {
        guard let key = survey else { return }
        snapshots.append((key, version))
        survey = next
        isSurveyed = next == nil
    }
}

/// A retained message on its way into a stored session's queue.
struct ReplayedCopy {
    let task: ReplayTask
    /// The topic's hash.
    let topic: UInt64
    /// Bytes of the record.
    let size: Int
}

/// What one page of a replay has read.
struct ReplayPage {
    var messages = 0
    var bytes = 0
}

/// A retained message that came to a session live while it was being sent retained ones.
struct LiveNote {
    var version: UInt64
    var qos: UInt8
}
