import Base
import CommandLines
import EventLoops
import FoundationEssentials
import MQTT
import PerfLoad

/// General options that every command accepts.
struct RunArguments: ParsableArguments {
    @Option(
        help: "The broker's process IDs, for its CPU time and memory. Repeat it, or use commas.")
    var pid: [String] = []

    @Option(help: "Apus admin address (such as 127.0.0.1:8091), for idle and fairness.")
    var admin: String?

    @Option(help: "Number of event loops (threads) of the generator.")
    var loops = 1

    @Option(help: "The generator's poller: epoll or uring.")
    var poller = PollerKind.epoll

    @Option(help: "Seed for all random choices.")
    var seed: UInt64 = 1

    @Option(help: "Prefix of topics and client ids.")
    var prefix = "apus-perf"

    @Option(
        help: "File to which the run is appended, with one JSON line per second.",
        completion: .file())
    var json: String?

    @Option(help: "The broker's name in reports.")
    var broker: String?

    @Option(help: "The broker's number of loops, for the x axis of scaling plots.")
    var brokerLoops: Int?

    @Option(help: "The run's name in reports.")
    var name: String?

    @Flag(help: "Does not delete the persistent sessions at the end.")
    var keepSessions = false

    @Flag(help: "Does not print progress or results.")
    var quiet = false
}

extension PollerKind: ExpressibleByArgument {}

/// Options for how much is published and for how long. The short names match emqtt_bench's.
struct TrafficArguments: ParsableArguments {
    @Option(help: "Number of publishers.")
    var publishers: Int?

    @Option(help: "Number of subscribers.")
    var subscribers: Int?

    @Option(help: "Number of topics. In fan-in, each publisher uses its share of them in turn.")
    var topics: Int?

    @Flag(
        help: "Subscribers and idle clients use persistent sessions, which are deleted at the end.")
    var persistent = false

    @Option(help: "Time in the middle of the run in which persistent subscribers are offline.")
    var offline = Seconds(0)

    @Option(help: "Time by which a subscriber's acknowledgement is late, such as 20ms.")
    var roundTrip = Seconds(0)

    @Option(help: "Time that a subscriber takes for each message before it acknowledges it.")
    var work = Seconds(0)

    @Flag(help: "With several hosts, connects subscriber i to the host after that of publisher i.")
    var crossNodes = false

    @Flag(help: "Each publisher has a persistent session, a will and a subscription to commands.")
    var devices = false

    @Option(
        name: [.short, .long], help: "QoS of published messages.",
        completion: .list(["0", "1", "2"]))
    var qos: UInt8 = 0

    @Option(help: "QoS of subscriptions; defaults to -q.", completion: .list(["0", "1", "2"]))
    var subQos: UInt8?

    @Option(name: [.short, .long], help: "Payload size in bytes, at least 16.")
    var size = 64

    @Option(
        name: [.short, .long], help: "Payload text instead of -s: %i %c %u %s %rand_N %time %stamp."
    )
    var message: String?

    @Flag(name: [.short, .long], help: "Publishes retained messages.")
    var retain = false

    @Option(
        name: [.customShort("F"), .customLong("inflight")],
        help: "QoS 1 and 2: maximum messages in flight per publisher.")
    var window = 100

    @Option(help: "QoS 0: maximum sent but unreceived messages per publisher; 0 for no limit.")
    var lag = 0

    @Option(help: "Messages per second of all publishers together; 0 for no limit.")
    var rate = 0.0

    @Option(
        name: [.customShort("I"), .customLong("interval_of_msg")],
        help: "Milliseconds between two messages of a publisher, instead of --rate.")
    var messageInterval: Seconds?

    @Option(
        name: [.customShort("L"), .customLong("limit")],
        help: "Total messages of all publishers, which disables the warm-up; 0 for no limit.")
    var limit = 0

    @Option(
        name: [.customShort("w"), .customLong("wait-before-publishing")],
        help: "Publishing starts when all clients are ready. Only true is supported.")
    var waits = "true"

    @Option(help: "Time of publishing before measuring begins.")
    var warmup = Seconds(2)

    @Option(help: "Duration of the measurement, such as 30s or 5m.")
    var duration = Seconds(10)

    @Option(help: "Maximum time to wait for messages in flight at the end.")
    var drain = Seconds(10)

    @Flag(help: "Counts the broker's system calls for a second after measuring (needs perf).")
    var syscalls = false

    @Flag(name: .customLong("no-verify"), help: "Does not verify payloads byte by byte.")
    var skipsPayloadCheck = false
}

extension LoadOptions {
    /// Builds the options from parsed command line arguments.
    init(
        _ connection: ConnectionArguments, _ run: RunArguments, _ traffic: TrafficArguments?
    ) throws {
        self.init(target: try connection.target())
        connectsPerSecond =
            connection.interval.map { $0.value > 0 ? 1000 / $0.asMillisecondOption : 0 }
            ?? connection.connectsPerSecond
        openingMax = max(connection.inFlightConnects, 1)
        brokerPIDs = []
        for text in run.pid.flatMap({ $0.split(separator: ",") }) {
            guard let pid = Int32(text) else { throw ValidationError("--pid: invalid ID \(text)") }
            if !brokerPIDs.contains(pid) { brokerPIDs.append(pid) }
        }
        guard ProcessProbe(brokerPIDs).isReadable else {
            throw ValidationError("--pid: process not found")
        }
        if let text = run.admin {
            guard let probe = AdminProbe(text) else {
                throw ValidationError("--admin must be an IPv4 address and port, as 127.0.0.1:8091")
            }
            admin = probe
            admin?.key = ProcessInfo.processInfo.environment["APUSCTL_API_KEY"] ?? ""
        }
        loops = run.loops
        poller = run.poller
        seed = run.seed
        prefix = run.prefix
        keepsSessions = run.keepSessions
        brokerName = run.broker ?? ""
        brokerLoops = run.brokerLoops
        if let traffic { try take(traffic) }
    }

    /// Converts `-I`, the interval of one publisher, to a total rate. The groups provide the number
    /// of publishers.
    mutating func pace(_ traffic: TrafficArguments, _ groups: [ClientGroup]) {
        guard let interval = traffic.messageInterval?.asMillisecondOption, interval > 0 else {
            return
        }
        publish(everyMilliseconds: interval, groups)
    }

    private mutating func take(_ traffic: TrafficArguments) throws {
        guard let qos = QoS(rawValue: traffic.qos) else { throw ValidationError("-q must be 0-2") }
        self.qos = qos
        if let value = traffic.subQos {
            guard let qos = QoS(rawValue: value) else {
                throw ValidationError("--sub-qos must be 0-2")
            }
            subscribeQoS = qos
        }
        publishers = traffic.publishers
        subscribers = traffic.subscribers
        topics = traffic.topics
        storesSessions = traffic.persistent
        (responseTime.roundTrip, responseTime.work) = (traffic.roundTrip.value, traffic.work.value)
        crossesNodes = traffic.crossNodes
        publishesAsDevices = traffic.devices
        payloadBytes = traffic.size
        payload = traffic.message.map(PayloadTemplate.init)
        retain = traffic.retain
        window = min(max(traffic.window, 1), 65_535)
        lag = traffic.lag
        perSecond = traffic.rate
        guard traffic.waits == "true" else {
            throw ValidationError("-w must be true: publishing always waits for all clients")
        }
        limit = max(traffic.limit, 0)
        warmUp = traffic.warmup.duration
        duration = traffic.duration.duration
        drain = traffic.drain.duration
        guard traffic.offline.value == 0 || traffic.offline.duration < duration else {
            throw ValidationError("--offline must be between 0 and --duration")
        }
        offline = traffic.offline.duration
        countsSystemCalls = traffic.syscalls
        comparesPayload = !traffic.skipsPayloadCheck
    }
}
