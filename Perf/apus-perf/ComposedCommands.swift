import Base
import CommandLines
import PerfLoad

/// The commands in this file combine other scenarios: a mixed workload, a published workload, and a
/// rate search.
struct MixedCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mixed", abstract: "Mixes telemetry, commands, alarms and idle clients.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Option(name: [.short, .long], help: "Number of devices.") var count = 1000

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.pace(traffic, Mixed.make(options, devices: count).groups)
        if options.perSecond == 0 { options.perSecond = 1000 }
        let (groups, rates) = Mixed.make(options, devices: count)
        let observer = try Observers(common)
        try observer.finish(
            Throughput(name: "mixed", groups: groups, rates: rates, options).run(observer))
    }
}

struct PresetCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "preset",
        abstract: "Runs a workload with published results.",
        discussion: "Known names (from conn-tcp on, you can change the numbers in them):\n"
            + Preset.known.joined(separator: "\n"))
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Argument(help: "Name of the preset.", completion: .list(Preset.known)) var preset: String
    @Option(help: "Factor by which client counts and rates are multiplied.") var scale = 1.0

    func run() throws {
        guard let found = Preset(preset), scale > 0 else {
            throw ValidationError("unknown preset \(preset) or invalid --scale; see --help")
        }
        let options = try LoadOptions(connection, common, traffic)
        let observer = try Observers(common)
        try observer.finish(found.scaled(scale).run(options, observer))
    }
}

extension TrafficShape: ExpressibleByArgument {}

struct AutoRateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "autorate",
        abstract: "Finds the highest rate at which latency stays below a limit.")
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments
    @Argument(help: "Workload: pair, fan-in, fan-out or shared.") var shape: TrafficShape
    @Option(help: "Latency limit in milliseconds.") var latency = Seconds(0.005)
    @Option(help: "Percentile to which the latency limit applies.") var percentile = 99.0
    @Option(help: "First rate to try, in messages per second.") var start = 1000.0
    @Option(help: "Highest rate to try, in messages per second.") var maximum = 10_000_000.0

    func run() throws {
        var options = try LoadOptions(connection, common, traffic)
        options.lag = 0
        let observer = try Observers(common)
        let latency = latency.asMillisecondOption
        var search = RateSearch(start: start, rateMax: maximum)
        try LatencyGoal(latencyMax: .microseconds(Int64(latency * 1000)), percentile: percentile)
            .run(&search, shape, options, observer)
        if search.isGeneratorBound {
            observer.began("the generator was the limit, not the broker; raise --loops")
        }
        guard let rate = search.highestHeld else {
            throw ValidationError("no rate passed; try a lower --start or a higher --latency")
        }
        observer.began(
            "highest rate with p\(percentile) within \(latency) ms: \(Int(rate)) per second")
    }
}
