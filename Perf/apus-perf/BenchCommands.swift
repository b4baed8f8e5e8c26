import Base
import CommandLines
import PerfLoad

/// Arguments for `pub` and `sub`, as in emqtt_bench. Each runs one side only; the other side is
/// external or absent.
struct ClientArguments: ParsableArguments {
    @Option(name: [.short, .long], help: "Number of clients.")
    var count = 200

    @Option(name: [.short, .long], help: "Topic or filter: %i %c %u %s %rand_N.")
    var topic: String

    @Option(name: [.customShort("n"), .customLong("startnumber")], help: "First client number.")
    var first = 0

    @Option(
        name: [.customShort("C"), .customLong("clean")],
        help: "Whether clients request a clean session: true or false.")
    var clean = "true"

    @Option(
        name: [.customShort("x"), .customLong("session-expiry")],
        help: "Session expiry interval, such as 1h (MQTT 5).")
    var sessionExpiry = Seconds(0)

    @Flag(help: "Uses only the prefix and the client number as the client id.")
    var shortids = false

    func apply(to group: inout ClientGroup, prefix: String) {
        if shortids { group.clientID = TextPattern("\(prefix)%i") }
        group.firstNumber = first
        group.cleanStart = clean != "false"
        group.sessionExpiry = UInt32(clamping: sessionExpiry.count)
    }
}

struct PublishCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pub", abstract: "Runs publishers only; no subscriber is required.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @OptionGroup var clients: ClientArguments

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.publishers = clients.count
        // As in emqtt_bench, each client sends one message per second by default.
        let interval = traffic.messageInterval?.asMillisecondOption ?? (traffic.rate > 0 ? 0 : 1000)
        if interval > 0 { options.perSecond = 1000 / interval * Double(clients.count) }
        var groups = TrafficShape.publish.groups(options)
        groups[0].publishing?.topic = TextPattern(clients.topic)
        clients.apply(to: &groups[0], prefix: common.prefix)
        let observer = try Observers(common)
        try observer.finish(Throughput(name: "pub", groups: groups, options).run(observer))
    }
}

struct SubscribeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sub", abstract: "Runs subscribers only and counts the messages received.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @OptionGroup var clients: ClientArguments

    @Option(help: "Number of external publishers with the same seed; each must be received.")
    var streams: Int?

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.subscribers = clients.count
        options.subscribeQoS = options.subscribeQoS ?? options.qos
        var groups = TrafficShape.subscribe.groups(options)
        groups[0].subscriptions[0].filter = TextPattern(clients.topic)
        if let streams { groups[0].expectation = .every(first: 0, streams: streams) }
        clients.apply(to: &groups[0], prefix: common.prefix)
        let observer = try Observers(common)
        try observer.finish(Throughput(name: "sub", groups: groups, options).run(observer))
    }
}
