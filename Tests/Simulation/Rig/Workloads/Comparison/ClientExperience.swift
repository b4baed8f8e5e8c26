import Base

/// What the clients of the healthy nodes went through in a `ComparisonWorkload`, and the rules by
/// which it is compared with the control. Times are milliseconds since the fault began.
///
/// A cluster must observe a fault before it can avoid the node. The first `detectionTime` is
/// therefore compared with margins for that. Afterwards, the faulty node must cost nothing.
///
/// There is one known cost. A node that keeps stopping serves clients in between, and after each
/// stop a SUBACK waits until its lease on the routes has expired. The wait of a new client near
/// such a stop therefore counts with those of the detection time.
struct ClientExperience {
    /// The longest wait of each kind and phase is compared. The raw value is its name in reports.
    enum Wait: String, CaseIterable {
        case acknowledgement = "an acknowledgement"
        case delivery = "a delivery"
        /// From CONNECT until the client has received its own retained message.
        case newClient = "a new client"
        /// These three count from the time at which the message is due.
        case delayedMessage = "a delayed message"
        case will = "a will"
        case postponedWill = "a postponed will"
        case drain = "a drain"
    }

    /// The number of incidents of each kind and phase is compared.
    enum Incident: String, CaseIterable {
        case disconnect = "disconnects"
        case refusal = "refused publishes"
        case failedClient = "failed new clients"
        /// A healthy node was not ready when it was sampled.
        case unready = "unready samples"
        case leaderChange = "leader changes"
        case rangeReturn = "ranges given to the faulty node"
    }

    /// A crash loop is recognized at the third crash, after two cycles of at most 8 s. The
    /// elections and leases that follow that crash take up to 3 s.
    static let detectionTime = 19_000
    /// A dead node is silent at once, whereas a disk is judged after 3 s, so that a single stall
    /// moves no range.
    static let detectionMargin = 3_000
    /// The two trials draw different random delays. This is less than any timeout or stall.
    static let noiseMargin = 250
    /// Two lease times.
    private static let stopTime = 2_000
    static let sampleInterval = 250

    private var waits: [Wait: [(began: Int, length: Int)]] = [:]
    /// When the faulty node's process crashed or stalled.
    var stops: [Int] = []
    private var incidents: [Incident: [Int]] = [:]

    mutating func record(_ wait: Wait, from began: Int, to ended: Int) {
        waits[wait, default: []].append((began, max(ended - began, 0)))
    }

    mutating func record(_ incident: Incident, at time: Int) {
        incidents[incident, default: []].append(time)
    }

    /// The kinds of wait that the workload failed to produce.
    var unmeasured: [Wait] { Wait.allCases.filter { waits[$0] == nil } }

    func longest(_ wait: Wait) -> Int { waits[wait]?.map(\.length).max() ?? 0 }

    private func longest(_ wait: Wait, isEarly: Bool) -> (began: Int, length: Int) {

        let counted = waits[wait]?.filter { began, _ in
            let isNearStop =
                wait == .newClient && stops.contains { abs($0 - began) <= Self.stopTime }
            return isEarly == (began < Self.detectionTime || isNearStop)
        }
        return counted?.max { $0.length < $1.length } ?? (0, 0)
    }

    func count(_ incident: Incident, in phase: Range<Int> = .min ..< .max) -> Int {
        incidents[incident]?.count(where: phase.contains) ?? 0
    }

    /// Describes each respect in which this is worse than `control`, in a cluster of `ranges`.
    func shortfalls(against control: Self, ranges: Int) -> [String] {
        var found: [String] = []
        for isEarly in [true, false] {
            let phase = isEarly ? .min..<Self.detectionTime : Self.detectionTime ..< .max
            let name = isEarly ? "during detection" : "after detection"
            for wait in Wait.allCases {
                let (began, own) = longest(wait, isEarly: isEarly)
                let other = control.longest(wait, isEarly: isEarly).length
                guard own > other + Self.margin(wait, isEarly: isEarly) else { continue }
                found.append("at \(began), \(wait.rawValue) took \(own) ms, against \(other) ms")
            }
            for incident in Incident.allCases {
                let (own, other) = (count(incident, in: phase), control.count(incident, in: phase))
                let margin = Self.margin(incident, isEarly: isEarly, ranges: ranges)
                guard own > other + margin else { continue }
                found.append("\(name), there were \(own) \(incident.rawValue), against \(other)")
            }
        }
        return found
    }

    private static func margin(_ wait: Wait, isEarly: Bool) -> Int {
        switch wait {
        case .acknowledgement, .delivery, .newClient, .delayedMessage, .will:
            isEarly ? detectionMargin : noiseMargin
        // A postponed will was already waiting during detection, and a drain moves leaders anew.
        case .postponedWill, .drain: detectionMargin
        }
    }

    private static func margin(_ incident: Incident, isEarly: Bool, ranges: Int) -> Int {
        switch incident {
        case .disconnect, .refusal: 0
        // Each of the two healthy nodes has one new client at a time, which fails after 3 s.
        case .failedClient: isEarly ? 2 : 0
        case .unready: isEarly ? 2 * detectionMargin / sampleInterval : 0
        // A range may return once before the fault is recognized, and then leaves again. Later, the
        // balancer may move it between the healthy nodes at another time than in the control.
        case .leaderChange: isEarly ? 2 * ranges : ranges
        case .rangeReturn: isEarly ? ranges : 0
        }
    }
}
