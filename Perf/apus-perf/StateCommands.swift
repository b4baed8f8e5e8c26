import Base
import CommandLines
import MQTT
import PerfLoad

/// The commands in this file measure connections and stored messages.
struct ConnectCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "conn", abstract: "Opens clients and holds them for --duration.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(name: [.short, .long], help: "Number of clients.") var count = 200

    func run() throws {
        let options = try LoadOptions(connection, common, traffic)
        let observer = try Observers(common)
        try observer.finish(Connections(.open, clients: count, options).run(observer))
    }
}

struct IdleCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "idle",
        abstract: "Measures the cost of idle connections with one subscription each.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(name: [.short, .long], help: "Number of clients.") var count = 1000
    @Option(help: "Number of subscriptions of each client.") var subscriptions = 1

    func run() throws {
        guard (0...1_000_000).contains(subscriptions) else {
            throw ValidationError("--subscriptions must be between 0 and 1000000")
        }
        var options = try LoadOptions(connection, common, traffic)
        options.subscriptionsEach = subscriptions
        let observer = try Observers(common)
        try observer.finish(Connections(.idle, clients: count, options).run(observer))
    }
}

struct StormCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "storm", abstract: "Disconnects all clients and reconnects them at once.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(name: [.short, .long], help: "Number of clients.") var count = 1000
    @Option(help: "Number of disconnect and reconnect rounds.") var rounds = 3

    func run() throws {
        let options = try LoadOptions(connection, common, traffic)
        let observer = try Observers(common)
        try observer.finish(
            Connections(.storm, clients: count, rounds: rounds, options).run(observer))
    }
}

struct RetainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "retain", abstract: "Stores, fetches and clears retained messages.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(help: "Number of retained messages.") var messages = 10_000
    @Option(help: "Filter appended to PREFIX/retained/: # or +/+.") var filter = "#"

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.qos = max(options.qos, .atLeastOnce)
        let kind = Stored.Kind.retained(messages: messages, filter: filter)
        options.pace(traffic, Stored(kind, options).groups)
        let observer = try Observers(common)
        try observer.finish(Stored(kind, options).run(observer))
    }
}

struct OfflineCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "offline",
        abstract: "Fills offline persistent sessions, then drains them through the next -h host.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(help: "Number of messages queued for each session.") var messages = 100

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.qos = max(options.qos, .atLeastOnce)
        let kind = Stored.Kind.offline(messagesEach: messages)
        options.pace(traffic, Stored(kind, options).groups)
        let observer = try Observers(common)
        try observer.finish(Stored(kind, options).run(observer))
    }
}
