import Base

/// What the groups of a scenario have done on one loop, and what their subscribers are owed.
///
/// A subscriber is owed a stream's messages from its SUBACK until its session ends. A clean session
/// is not owed what was on its way at that time. Owned by a `LoadWorker`.
final class ScenarioLedger {
    var tallies: [GroupTally]
    private let routes: StreamRoutes
    private let loops: Int
    /// By group, then by the client's position on this loop, then in the order of its streams.
    private var rows: [[[TrackedStream]]]
    /// By shared group and client. A member that leaves can take with it only messages that are
    /// newer than those it has received.
    private var members: [[Int32: (next: [UInt32], isAway: Bool)]]

    init(_ routes: StreamRoutes, loop: Int, of loops: Int) {
        (self.routes, self.loops) = (routes, loops)
        tallies = routes.streams.map { _ in GroupTally() }
        members = routes.streams.map { _ in [:] }
        rows = routes.streams.enumerated().map { group, clients in
            let isShared = routes.isShared[group]
            let everything: [Range<UInt32>] = [0..<UInt32.max]
            return stride(from: isShared ? 0 : loop, to: clients.count, by: loops).map { index in
                clients[index].map {
                    TrackedStream(
                        stream: Int($0), isShared: isShared, group: group, tracker: StreamTracker(),
                        excused: everything)
                }
            }
        }
    }

    deinit { for tracked in rows.joined().joined() { tracked.tracker.free() } }

    /// The caller must free the trackers.
    func copyTrackers() -> [TrackedStream] {
        rows.joined().flatMap { $0.enumerated() }.map { index, tracked in
            var copy = tracked
            copy.tracker = tracked.tracker.copy()
            for member in members[tracked.group].values where member.isAway {
                copy.abandoned.append(member.next[index]..<UInt32.max)
            }
            return copy
        }
    }

    private func row(of client: LoadClient) -> (group: Int, row: Int) {
        (Int(client.group), routes.isShared[Int(client.group)] ? 0 : Int(client.index) / loops)
    }

    /// `sent` gives the number of messages that a stream has so far.
    func subscribe(_ client: LoadClient, sent: (Int) -> UInt32) {
        let (group, row) = row(of: client)
        if routes.isShared[group], members[group][client.index]?.isAway != false {
            let counts = rows[group][0].map { sent($0.stream) }
            let earlier = members[group].updateValue((counts, false), forKey: client.index)
            for (index, start) in (earlier?.next ?? []).enumerated() where start < counts[index] {
                rows[group][0][index].abandoned.append(start..<counts[index])
            }
        }
        for index in rows[group][row].indices {
            guard let open = rows[group][row][index].excused.last, open.upperBound == .max else {
                continue
            }
            let end = sent(rows[group][row][index].stream)
            rows[group][row][index].excused.removeLast()
            if end > open.lowerBound {
                rows[group][row][index].excused.append(open.lowerBound..<end)
            }
        }
    }

    /// Call it when a clean session ends, and for a persistent one that stays away to the end.
    func leave(_ client: LoadClient) {
        let (group, row) = row(of: client)
        members[group][client.index]?.isAway = true
        if routes.isShared[group] { return }
        for index in rows[group][row].indices
        where rows[group][row][index].excused.last?.upperBound != .max {
            let tracked = rows[group][row][index]
            let start = max(tracked.tracker.next, tracked.excused.last?.upperBound ?? 0)
            rows[group][row][index].excused.append(start..<UInt32.max)
        }
    }

    func payloadBytes(of stream: UInt32) -> Int? {
        stream < routes.senders.count ? routes.senders[Int(stream)].payloadBytes : nil
    }

    /// Nil if the client must not get the stream.
    func note(_ stamp: MessageStamp, by client: LoadClient) -> StreamTracker.Arrival? {
        guard stamp.stream < routes.senders.count else { return nil }
        guard routes.senders[Int(stamp.stream)].isTracked else { return .inOrder }
        let (group, row) = row(of: client)
        var (low, high) = (0, rows[group][row].count)
        while low < high {
            let middle = (low + high) / 2
            if rows[group][row][middle].stream < stamp.stream {
                low = middle + 1
            } else {
                high = middle
            }
        }
        guard low < rows[group][row].count, rows[group][row][low].stream == stamp.stream else {
            return nil
        }
        let arrival = rows[group][row][low].tracker.note(stamp.sequence)
        if routes.isShared[group] { members[group][client.index]?.next[low] = stamp.sequence &+ 1 }
        guard arrival == .late else { return arrival }
        return routes.isShared[group] || rows[group][row][low].excuses(stamp.sequence)
            ? .inOrder : .late
    }
}
