/// What a device's queue may have held at each time, judging only by what the backend sent and the
/// device received. It errs towards a fuller queue. Times are simulated milliseconds.
struct QueueJournal {
    private struct Stay {
        let message: SentMessage
        let firstArrival: Int?
        /// When the message has certainly left the queue.
        var end: Int
    }

    /// In the order in which they were sent.
    private var stays: [Stay] = []
    private var positions: [String: Int] = [:]

    /// `settled` gives the time by which an acknowledgement that is sent at some time has taken
    /// effect. `mayLinger` tells whether a message may leave the queue without being delivered.
    init(
        _ messages: [SentMessage], _ fleetDevice: FleetDevice, settled: (Int) -> Int,
        mayLinger: (SentMessage) -> Bool
    ) {
        let device = fleetDevice.actor
        let firsts = device.firstArrivals
        let arrivals = zip(device.client.received.map(\.payload), device.receivedAt)
        let lasts = Dictionary(arrivals, uniquingKeysWith: max)
        for message in messages {
            positions[message.payload] = stays.count
            let last = lasts[message.payload]
            var end = last.map(settled) ?? 0
            // A PUBACK can be lost with its connection. Only a redelivery would have shown that.
            let mayBeOpen = last.map { last in
                fleetDevice.connectionEnds.contains { (last...end).contains($0) }
            }
            if mayBeOpen != false, mayLinger(message) { end = .max }
            stays.append(Stay(message: message, firstArrival: firsts[message.payload], end: end))
        }
    }

    /// When the device first got this message or a later one. Until then, it may have been queued.
    func passedAt(_ payload: String) -> Int {
        stays[(positions[payload] ?? 0)...].compactMap(\.firstArrival).min() ?? .max
    }

    /// Whether a queue of this length may have refused the message, or dropped it for a later one.
    func mayOverflow(_ payload: String, length: Int, dropsOldest: Bool) -> Bool {
        let (own, passed) = (positions[payload] ?? 0, passedAt(payload))
        let causes = dropsOldest ? own..<stays.count : own..<own + 1
        return causes.contains { stays[$0].message.step <= passed && depth(before: $0) >= length }
    }

    /// The most entries that the queue may have had when this message was added.
    private func depth(before position: Int) -> Int {
        let new = stays[position].message
        let depth = stays.reduce(0) { sum, other in
            let overlaps = other.message.step <= new.acknowledgedAt && new.step <= other.end
            return sum + (overlaps ? other.message.attemptCount : 0)
        }
        return depth - (new.step <= stays[position].end ? 1 : 0)
    }
}
