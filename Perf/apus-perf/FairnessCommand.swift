import Base
import CommandLines
import FoundationEssentials
import Glibc
import PerfLoad
import PerfReport

/// Measures whether one tenant's load affects another tenant.
struct FairnessCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fairness",
        abstract: "Measures one tenant's losses and latency while another misbehaves.",
        discussion: """
            The broker must derive the tenant from the user name (tenant/user, the default in \
            Apus). The tenants are victim and noisy. Perf/README.md has the \
            aggressors. The aggressor quota expects a limit such as

              tenants: {noisy: {InBoundBandWidth: 250KiB}}

            and sends ten times that. The aggressors rules, users and api need --admin, and users \
            leaves its users in the broker. The aggressor none measures the host's own noise. The \
            table compares the noisy phases with the quiet ones; its p-value is from a sign test. \
            --rate sets the victim's rate. The exit status is 1 if the victim loses a message, a \
            connection, a login or a health check.
            """)
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments
    @OptionGroup var traffic: TrafficArguments

    @Option(help: "The aggressor's load.")
    var aggressor = Aggression.quota

    @Option(help: "Number of pairs of a quiet and a noisy phase.")
    var pairs = 10

    @Option(help: "Duration of each phase, such as 2s.")
    var phase = Seconds(2)

    @Option(help: "The aggressor's rate in messages per second.")
    var noisyRate: Double?

    @Option(help: "The aggressor's payload size in bytes.")
    var noisySize = 256

    @Option(help: "Number of the aggressor's publishers.")
    var noisyPublishers: Int?

    @Option(help: "Number of the aggressor's subscribers or other clients.")
    var noisySubscribers: Int?

    @Option(help: "The aggressor's filters per client, retained topics, or users per import.")
    var noisyItems: Int?

    @Option(help: "Sends the aggressor to another broker's port, to measure host contention alone.")
    var noisyPort: UInt16?

    private static func hasPort(_ host: Substring) -> Bool { host.count { $0 == ":" } == 1 }

    func run() throws {
        var load = try LoadOptions(connection, common, traffic)
        var options = Fairness.Options(aggressor)
        options.pairs = max(pairs, 1)
        options.phase = max(phase.duration, .milliseconds(100))
        options.victims = traffic.publishers ?? options.victims
        load.publishers = options.victims
        load.pace(traffic, TrafficShape.pair.groups(load))
        if load.perSecond == 0 { load.perSecond = 1_000 }
        if let noisyPublishers { options.size.publishers = max(noisyPublishers, 1) }
        if let noisySubscribers { options.size.clients = max(noisySubscribers, 1) }
        if let noisyItems { options.size.items = max(noisyItems, 1) }
        if let noisyRate { options.size.perSecond = noisyRate }
        options.noisyPayloadBytes = noisySize
        if let noisyPort {
            guard !connection.host.split(separator: ",").contains(where: Self.hasPort) else {
                throw ValidationError("--noisy-port needs hosts without ports in -h; use -p")
            }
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
        let text = "\n" + RatioTable(records).text() + "\n" + found.summary + "\n"
        if !common.quiet { TextOutput.standardOutput.write(text) }
        if let end = records.last?.end, let victim = found.victim {
            try observer.finish(end, victim)
        }
        if found.isHarmed { throw ExitCode(1) }
    }
}

extension Aggression: ExpressibleByArgument {}
