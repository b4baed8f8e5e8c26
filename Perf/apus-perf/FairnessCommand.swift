import ArgumentParser
import Base
import Foundation
import PerfLoad
import PerfReport

/// Measures whether one tenant's load affects another tenant.
struct FairnessCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fairness",
        abstract: "Measures one tenant's latency while another far exceeds its quota.",
        discussion: """
            The broker must derive the tenant from the user name (tenant/user, the default in \
            Apus) and limit the aggressor. For example, a configuration file with

              tenants: {noisy: {InBoundBandWidth: 250KiB}}

            limits each of the aggressor's connections to 250 KiB per second. The default load is \
            ten times that: four connections sending 40,000 messages of 256 bytes per second in \
            total. --aggressor fan-out needs no quota, but both sides need a file descriptor per \
            subscriber. --aggressor none measures the host's own noise. The final table compares \
            the noisy phases with the quiet ones. The goal is a p99 at most 10 % higher. \
            The p-value is from a sign test. --rate sets the victim's rate.
            """)
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments

    @Option(help: "The aggressor's load: none, quota or fan-out.")
    var aggressor = Fairness.Aggression.quota

    @Option(help: "Number of pairs of a quiet and a noisy phase.")
    var pairs = 10

    @Option(help: "Duration of each phase in seconds.")
    var phase = 2.0

    @Option(help: "The aggressor's rate in messages per second.")
    var noisyRate: Double?

    @Option(help: "The aggressor's payload size in bytes.")
    var noisySize = 256

    @Option(help: "Number of the aggressor's publishers.")
    var noisyPublishers: Int?

    @Option(help: "Number of subscribers for --aggressor fan-out.")
    var noisySubscribers = 10_000

    @Option(help: "Sends the aggressor to another broker's port, to measure host contention alone.")
    var noisyPort: UInt16?

    func run() throws {
        var load = try LoadOptions(connection, common, traffic)
        var options = Fairness.Options()
        options.aggression = aggressor
        options.pairs = max(pairs, 1)
        options.phase = .milliseconds(Int64(max(phase, 0.1) * 1_000))
        options.victims = traffic.publishers ?? options.victims
        load.publishers = options.victims
        load.pace(traffic, TrafficShape.pair.groups(load))
        if load.perSecond == 0 { load.perSecond = 1_000 }
        options.subscribers = noisySubscribers
        options.aggressors = noisyPublishers ?? (aggressor == .fanOut ? 1 : 4)
        options.noisyPerSecond = noisyRate ?? (aggressor == .fanOut ? 2 : 40_000)
        options.noisyPayloadBytes = noisySize
        if let noisyPort {
            var other = connection
            other.port = noisyPort
            options.noisyAddresses = try other.target().addresses
        }
        let observer = try Observers(common)
        let found = try Fairness(options, load).run(observer)
        let records = found.phases
        for record in records {
            observer.head(record.head)
            if let end = record.end { observer.write(end) }
        }
        // The first phase is quiet, so the quiet phases are the baseline of the ratios.
        let text = "\n" + RatioTable(records).text()
        if !common.quiet { FileHandle.standardOutput.write(Data(text.utf8)) }
        if let end = records.last?.end, let victim = found.victim {
            try observer.finish(end, victim)
        }
    }
}

extension Fairness.Aggression: ExpressibleByArgument {}
