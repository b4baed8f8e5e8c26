import Base
import Cluster

/// Measurements of a large cluster: failure detection time, false suspicions and network cost.
package struct GossipMeasure: Sendable {
    package var members = 0
    /// The time from the start of the last member until every member knew every other.
    package var joining = Duration.zero
    /// For each killed member, the time until it was first suspected, until the first member
    /// declared it dead, and until the last member did.
    package var suspected: [Duration] = []
    package var detected: [Duration] = []
    package var known: [Duration] = []
    /// The number of live members that any observer suspected, and that any observer declared dead,
    /// under packet loss.
    package var falseSuspicions = 0
    package var falseDeaths = 0
    package var lossPermille = 0
    package var lossTime = Duration.zero
    /// Traffic sent per member per second (datagrams and state exchanges), without faults and while
    /// members are being killed.
    package var calmBytes = 0
    package var calmDatagrams = 0
    package var busyBytes = 0

    /// Kills `kills` members one after another, then drops `lossPermille` per thousand datagrams
    /// for `lossTime`.
    package init(
        seed: UInt64, members count: Int, kills: Int, lossPermille: Int, lossTime: Duration
    ) {
        members = count
        self.lossPermille = lossPermille
        self.lossTime = lossTime
        let net = GossipNet(seed: seed, count: count)
        for index in 0..<count {
            net.start(index, seeds: [0, 1, 2].filter { $0 < count })
            net.run(for: .milliseconds(20))
        }
        let begin = net.now
        net.run(for: .seconds(300)) { net.firstDifference() == nil }
        joining = net.now - begin
        // Wait until the join updates have been disseminated.
        net.run(for: .seconds(20))
        (calmBytes, calmDatagrams) = Self.cost(of: net, .seconds(30)) { net.run(for: .seconds(30)) }
        let span = Duration.seconds(30 * max(kills, 1))
        busyBytes =
            Self.cost(of: net, span) {
                for kill in 0..<kills { watch(net, dying: count - 1 - kill) }
            }.bytes
        net.viewChanges = []
        net.lossPermille = lossPermille
        net.run(for: lossTime)
        falseSuspicions = Self.nodes(net, .suspect)
        falseDeaths = Self.nodes(net, .dead)
    }

    private static func nodes(_ net: GossipNet, _ state: MemberState) -> Int {
        Set(net.viewChanges.lazy.filter { $0.state == state }.map(\.node)).count
    }

    private mutating func watch(_ net: GossipNet, dying index: Int) {
        net.viewChanges = []
        let begin = net.now
        net.kill(index)
        net.run(for: .seconds(30))
        let node = net.members[index].node
        let seen = net.viewChanges.filter { $0.node == node }
        func first(_ state: MemberState) -> Duration? {
            seen.first { $0.state == state }.map { $0.at - begin }
        }
        if let time = first(.suspect) { suspected.append(time) }
        if let time = first(.dead) { detected.append(time) }
        let deaths = seen.filter { $0.state == .dead }
        let running = net.members.lazy.filter(\.isRunning).count
        if let last = deaths.last, Set(deaths.map(\.observer)).count == running {
            known.append(last.at - begin)
        }
    }

    /// Bytes and datagrams that one member sent in a second.
    private static func cost(
        of net: GossipNet, _ span: Duration, _ body: () -> Void
    ) -> (bytes: Int, datagrams: Int) {
        let before = (bytes: net.sentBytes, datagrams: net.datagramCount)
        body()
        let seconds = Int(span.components.seconds) * net.members.lazy.filter(\.isRunning).count
        return (
            (net.sentBytes - before.bytes) / max(seconds, 1),
            (net.datagramCount - before.datagrams) / max(seconds, 1)
        )
    }

    package var text: String {
        func span(_ times: [Duration]) -> String {
            let sorted = times.map { $0.nanoseconds / 1_000_000 }.sorted()
            guard let first = sorted.first, let last = sorted.last else { return "never" }
            return "\(first) to \(last) ms, median \(sorted[sorted.count / 2]) ms"
        }
        let everybody = "\(span(known)) (\(known.count) of \(detected.count))"
        return """
            \(members) members; converged \(joining.nanoseconds / 1_000_000) ms after the last join
            a killed member is suspected after \(span(suspected))
                        declared dead by one after \(span(detected))
                                   by all after \(everybody)
            sent per member per second, no faults: \(calmBytes) bytes, \(calmDatagrams) datagrams
                           while members die: \(busyBytes) bytes
            \(lossPermille / 10) per cent of datagrams lost for \(lossTime.components.seconds) s:
            \(falseSuspicions) live members suspected, \(falseDeaths) declared dead
            """
    }
}
