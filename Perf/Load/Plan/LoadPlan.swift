import Base
import EventLoops
import MQTT

/// The complete description of a run: the broker, the client groups and the limits.
///
/// Scenarios build a plan from the command line. The loops execute it and never modify it.
package struct LoadPlan: Sendable {
    package var target: TargetOptions
    package var groups: [ClientGroup]
    package var loops = 1
    package var poller = PollerKind.epoll
    /// Seeds ids, random topics, phases and all other random choices. Equal seeds give equal runs.
    package var seed: UInt64 = 1
    /// The maximum number of concurrent connection attempts on each loop. Beyond a broker's listen
    /// backlog, the kernel drops connection requests and retries them a second later.
    package var openingMax = 64
    /// The number of unsent bytes on a socket at which its publisher pauses.
    package var outputMax = 32 * 1024
    /// Whether payloads are compared byte by byte.
    package var comparesPayload = true
    /// Set for a scenario file. It replaces the groups' expectations.
    var routes: StreamRoutes?
    /// For a scenario: how long a subscriber waits for a message before it counts as lost.
    var drain = Duration.zero
    /// Whether the run itself breaks connections or the broker, so that messages may be repeated.
    var isDisturbed = false
    /// Whether messages without a stamp of this run count as received.
    var countsForeign = false
    /// For a scenario: the number of its stages, including the drain.
    var stageCount = 0
    /// The part of each group that this generator runs.
    var shard = Shard.whole
    /// Set for a shard, whose ledger is merged with those of the others.
    var clock: RunClock?
    /// Marks the stamps of a shard's run. If nil, the seed decides.
    var tag: UInt8?

    package init(target: TargetOptions, groups: [ClientGroup]) {
        self.target = target
        self.groups = groups
    }

    func target(of group: Int) -> TargetOptions { groups[group].target ?? target }

    /// The indices of a group's clients in this generator.
    func share(of group: Int) -> Range<Int> { shard.share(of: groups[group].count) }

    func publisher(of stream: Int) -> Int? {
        groups.firstIndex {
            $0.publishing.map { stream >= $0.firstStream && stream < $0.firstStream + $0.streams }
                == true
        }
    }

    /// Whether MQTT allows the group to get a message of the stream twice.
    func mayRepeat(_ stream: Int, to group: Int) -> Bool {
        let sender = publisher(of: stream).map { groups[$0] }
        let isAtLeastOnce = groups[group].subscriptions.contains { $0.qos == .atLeastOnce }
        switch sender?.publishing?.qos {
        case .atMostOnce: return false
        case .atLeastOnce: return true
        case .exactlyOnce, nil: return isAtLeastOnce || sender?.cleanStart == true
        }
    }

    /// The size of every payload, if all publishers use the same size.
    var payloadBytes: Int? {
        let sizes = Set(groups.compactMap { $0.publishing?.payloadBytes })
        return sizes.count == 1 ? sizes.first.map { max($0, MessageStamp.size) } : nil
    }

    /// The number of streams in all groups. Each publisher has one.
    package var streamCount: Int {
        groups.map { $0.publishing.map { $0.firstStream + $0.streams } ?? 0 }.max() ?? 0
    }

    /// Whether the group must receive every message of a stream, because both sides use QoS 1 or 2.
    /// For an external publisher, only the subscriber's QoS is known.
    func promises(_ stream: Int, to group: Int) -> Bool {
        let publishing = publisher(of: stream).flatMap { groups[$0].publishing }
        return groups[group].subscriptions.allSatisfy { $0.qos > .atMostOnce }
            && publishing.map { $0.qos > .atMostOnce } ?? true
    }
}

/// The broker under test, and how clients connect to it.
package struct TargetOptions: Sendable {
    /// The addresses of a cluster's nodes. Clients use them round-robin.
    package var addresses: [ListenerAddress]
    /// Local source addresses, used round-robin. If empty, the kernel chooses.
    package var sources: [IPAddress] = []
    /// If set, connections use TLS.
    package var tls: TLSClientOptions?
    /// Whether a client offers the TLS ticket of its previous connection.
    package var resumesTLS = false
    /// The name that the server's certificate must contain.
    package var serverName = "localhost"
    /// The path of a WebSocket; nil for plain MQTT.
    package var webSocketPath: String?
    package var version = ProtocolVersion.v311
    package var username: TextPattern?
    package var password: String?
    /// If not empty, client `i` of a group uses login `i`, and not `username` and `password`.
    package var logins: [(user: String, password: String)] = []
    /// Whether `password` and the paths of the client certificate are patterns.
    package var expandsSecrets = false
    /// Seconds; 0 for none.
    package var keepAlive: UInt16 = 300
    package var connectTimeout = Duration.seconds(10)
    /// The number of reconnect attempts after a connection fails to open or is lost.
    package var retries = 0
    package var retryDelay = Duration.seconds(1)

    package init(addresses: [ListenerAddress]) { self.addresses = addresses }

    var versionName: String {
        switch version {
        case .v31: "3.1"
        case .v311: "3.1.1"
        case .v5: "5.0"
        }
    }

    package var transportName: String {
        switch (tls != nil, webSocketPath != nil) {
        case (false, false): "tcp"
        case (true, false): "tls"
        case (false, true): "ws"
        case (true, true): "wss"
        }
    }
}

/// Clients of one kind. A generator deals its share of them to its loops in turn.
package struct ClientGroup: Sendable {
    package var name: String
    package var count: Int
    /// The number of the first client in patterns.
    package var firstNumber = 1
    package var clientID: TextPattern
    package var cleanStart = true
    /// The MQTT 5 session expiry interval in seconds.
    package var sessionExpiry: UInt32 = 0
    package var subscriptions: [SubscribePlan] = []
    package var publishing: PublishPlan?
    /// Set if this is one of several kinds of message that an earlier group publishes. It then has
    /// publishers but no clients: publisher `i` uses the connection of that group's client `i`.
    package var owner: Int?
    package var expectation = StreamExpectation.anything
    /// Set if one publisher sends to many topics, because order across topics is not guaranteed.
    package var ignoresOrder = false
    /// In a scenario: whether a shared group as a whole must receive each stream in order.
    package var isOrdered = false
    /// Client `i` first connects to address `i + addressOffset`, modulo the number of addresses.
    package var addressOffset = 0
    /// If false, the clients read their messages but never acknowledge one of QoS 1.
    package var acknowledges = true
    package var responseTime = ResponseTime()
    /// Whether each connection attempt sends a new random password.
    package var guessesPasswords = false
    /// Replaces the plan's target.
    package var target: TargetOptions?
    package var will: StatusMessage?
    /// Published after each CONNACK.
    package var birth: StatusMessage?
    /// The bytes and messages that each client reads in a second; 0 for no limit.
    package var reading = (bytes: 0.0, messages: 0.0)
    /// Clients exchange messages only if this gives them the same text. It is fixed.
    package var tenant = TextPattern("")
    /// In a scenario: whether a client opens a connection for each message, and then closes it.
    package var connectsPerMessage = false
    /// The share of the clients that are connected together. The others only leave their sessions.
    var connectedPercent = 100.0

    package init(name: String, count: Int, clientID: TextPattern) {
        self.name = name
        self.count = count
        self.clientID = clientID
    }

    /// The tenants of the clients of a group that has its own target.
    package var tenants: Set<[UInt8]> {
        var random = SeededRandom(seed: 1)
        let target = target ?? TargetOptions(addresses: [])
        return Set((0..<count).map { tenant.text(values($0, target, &random), &random) })
    }
}

/// A will or a birth message. It is not checked.
package struct StatusMessage: Sendable {
    package var topic: TextPattern
    package var payload: TextPattern
    package var qos = QoS.atLeastOnce
    package var retain = false

    package init(topic: TextPattern, payload: TextPattern) {
        (self.topic, self.payload) = (topic, payload)
    }
}

/// A filter that each client of a group subscribes to.
package struct SubscribePlan: Sendable {
    package var filter: TextPattern
    package var qos: QoS
    /// The number of subscriptions that each client makes from `filter`, with `%s` counting from 0.
    package var repeats = 1

    package init(filter: TextPattern, qos: QoS) {
        self.filter = filter
        self.qos = qos
    }
}

/// What each client of a group publishes: one stream of numbered messages.
package struct PublishPlan: Sendable {
    package var topic: TextPattern
    /// The number of topics that each client uses in turn. With more than one, `topic` must be
    /// fixed, and a last level with a number of `TopicCounter.digits` digits is appended to it.
    package var topicsEach = 1
    package var qos: QoS
    package var retain = false
    /// At least `MessageStamp.size`.
    package var payloadBytes = 64
    /// Replaces the binary payload.
    package var payload: PayloadTemplate?
    /// For QoS 1 and 2: the maximum number of messages in flight.
    package var window = 100
    /// For QoS 0: the maximum number of messages that were sent but not yet received; 0 for no
    /// limit.
    package var lag = 0
    /// The number of deliveries of each message. Used to compute `lag`.
    package var copies = 1
    /// The stream of the first client. The other clients use the following numbers.
    package var firstStream = 0
    /// The number of clients in the group.
    package var streams: Int

    package init(topic: TextPattern, qos: QoS, streams: Int) {
        self.topic = topic
        self.qos = qos
        self.streams = streams
    }
}

/// The streams that a subscriber must receive, counted from `first`. A message from any other
/// stream is counted as misrouted.
package enum StreamExpectation: Sendable, Equatable {
    /// Only the format of each message is checked. Used with external publishers.
    case anything
    /// The stream that has the client's own index.
    case own(first: Int)
    /// All `streams` streams.
    case every(first: Int, streams: Int)
    /// The streams are distributed round-robin: every `among`-th, beginning with the client's
    /// index.
    case dealt(first: Int, streams: Int, among: Int)
    /// Each message goes to one client of the group.
    case shared(first: Int, streams: Int)
}

/// When and how much a group publishes.
package struct PublishRound: Sendable {
    /// Intended time of the first message.
    package var start: Instant
    /// Messages per second of all publishers together; 0 for as many as windows, lag and sockets
    /// allow.
    package var perSecond: Double
    /// The maximum number of messages per publisher.
    package var countMax: UInt32
    /// Whether the messages have no payload. Such messages clear retained messages and are not
    /// checked.
    package var isEmpty = false

    package init(start: Instant, perSecond: Double, countMax: UInt32 = .max) {
        self.start = start
        self.perSecond = perSecond
        self.countMax = countMax
    }
}
