import Base

/// What one subscriber, or one loop's members of a shared group, has received and is owed.
///
/// ```
///   a stream:  | excused |      owed      |     excused     |  owed ...
///              0       SUBACK     the last received    next SUBACK
///                                 or overdue message
/// ```
/// Invariant: while `isSubscribed` is false, each stream's last excused range has no end.
/// Owned by a `ScenarioLedger`, which must call `free`.
struct SubscriberAccount {
    /// In ascending order of their numbers.
    private(set) var streams: [TrackedStream]
    /// By stream: how many messages are owed even if the subscriber leaves without them.
    private var overdue: [UInt32]
    /// By stream: the first message that the current connection can expect.
    private var firstExpected: [UInt32]
    private var isSubscribed = false
    /// The QoS 1 and 2 deliveries of the streams that are only counted.
    private(set) var counted = CountedDeliveries()

    init(streams numbers: [UInt32], group: Int, isShared: Bool) {
        let everything = [0..<UInt32.max]
        streams = numbers.map {
            TrackedStream(
                stream: Int($0), isShared: isShared, group: group, tracker: StreamTracker(),
                excused: everything)
        }
        overdue = Array(repeating: 0, count: numbers.count)
        firstExpected = overdue
    }

    func free() { for tracked in streams { tracked.tracker.free() } }

    /// The index of a stream in `streams`.
    func position(of stream: UInt32) -> Int? {
        var low = 0
        var high = streams.count
        while low < high {
            let middle = (low + high) / 2
            if streams[middle].stream < stream {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low < streams.count && streams[low].stream == stream ? low : nil
    }

    mutating func note(_ sequence: UInt32, at position: Int) -> StreamTracker.Arrival {
        let arrival = streams[position].tracker.note(sequence)
        return arrival == .late && streams[position].excuses(sequence) ? .inOrder : arrival
    }

    mutating func countDelivery() {
        counted.total += 1
        counted.credited += 1
    }

    /// `sent` gives a stream's number of messages so far, and `isQueued` whether the broker keeps
    /// them for an offline session.
    mutating func connect(sent: (Int) -> UInt32, isQueued: (Int) -> Bool) {
        for position in streams.indices {
            let stream = streams[position].stream
            let count = sent(stream)
            if !isSubscribed || !isQueued(stream) { firstExpected[position] = count }
            guard !isSubscribed else { continue }
            let open = streams[position].excused.removeLast()
            invariant(open.upperBound == .max, "stream \(stream) is owed without a subscription")
            if open.lowerBound < count { streams[position].excused.append(open.lowerBound..<count) }
        }
        isSubscribed = true
    }

    /// Whether the subscriber can expect one of the first `count` messages of any stream.
    func expectsAny(of count: (Int) -> UInt32) -> Bool {
        zip(streams, firstExpected).contains { count($0.stream) > $1 }
    }

    /// Keeps `leave` from excusing the first `count` messages of each stream.
    mutating func demand(_ count: (Int) -> UInt32) {
        for position in streams.indices {
            overdue[position] = max(overdue[position], count(streams[position].stream))
        }
    }

    /// Excuses the messages after those that were received or demanded.
    mutating func leave() {
        guard isSubscribed else { return }
        isSubscribed = false
        for (position, tracked) in streams.enumerated() {
            let subscribedAt = tracked.excused.last?.upperBound ?? 0
            let start = max(tracked.tracker.next, overdue[position], subscribedAt)
            streams[position].excused.append(start..<UInt32.max)
        }
    }

    /// Keeps the deliveries that an ended session was not owed from hiding a later session's loss.
    mutating func limitCredit(isCounted: (Int) -> Bool) {
        invariant(!isSubscribed, "the number of owed messages is not final")
        var owed = 0
        for tracked in streams where isCounted(tracked.stream) {
            owed += tracked.excused.reduce(Int(UInt32.max)) { $0 - $1.count }
        }
        counted.credited = min(counted.credited, owed)
    }

    /// Excuses what a member of a shared group may have taken with it: from `starts` up to `sent`.
    mutating func abandon(from starts: [UInt32], sent: (Int) -> UInt32) {
        invariant(starts.count == streams.count, "a member has other streams than its group")
        for (position, start) in starts.enumerated() {
            let end = sent(streams[position].stream)
            if start < end { streams[position].abandoned.append(start..<end) }
        }
    }
}

/// The deliveries to one subscriber that cannot be told apart.
struct CountedDeliveries {
    var total = 0
    /// Those that may have been owed. At most `total`.
    var credited = 0
}

/// The streams of a `SubscriberAccount` that are only counted, and their deliveries.
struct CountedStreams {
    /// Not empty. Their trackers have seen nothing.
    let streams: [TrackedStream]
    let deliveries: CountedDeliveries
}
