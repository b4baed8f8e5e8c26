import Base
import CommandLines
import PerfLoad

/// A command that moves messages from publishers to subscribers.
protocol TrafficCommand: ParsableCommand {
    static var shape: TrafficShape { get }
    var connection: ConnectionArguments { get }
    var common: RunArguments { get }
    var traffic: TrafficArguments { get }
}

extension TrafficCommand {
    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.pace(traffic, Self.shape.groups(options))
        let observer = try Observers(common)
        try observer.finish(Throughput(Self.shape, options).run(observer))
    }
}

struct PairCommand: TrafficCommand {
    static let configuration = CommandConfiguration(
        commandName: "pair", abstract: "Sends from publisher i to subscriber i.")
    static let shape = TrafficShape.pair
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
}

struct FanInCommand: TrafficCommand {
    static let configuration = CommandConfiguration(
        commandName: "fan-in", abstract: "Sends from many publishers to few wildcard subscribers.")
    static let shape = TrafficShape.fanIn
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
}

struct FanOutCommand: TrafficCommand {
    static let configuration = CommandConfiguration(
        commandName: "fan-out", abstract: "Sends from every publisher to every subscriber.")
    static let shape = TrafficShape.fanOut
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
}

struct SharedCommand: TrafficCommand {
    static let configuration = CommandConfiguration(
        commandName: "shared", abstract: "Sends from every publisher to one shared subscription.")
    static let shape = TrafficShape.shared
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
}
