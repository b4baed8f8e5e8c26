import Base
import Cluster
import KV
import NodeSetup

extension NodeOptions {
    /// The time for which each attempt waits for responses.
    private static let copiesInterval = Duration.seconds(2)
    /// A wait is logged at its start, and then after this many attempts each time.
    private static let attemptsPerNotice = 15

    /// Blocks until the other nodes can rebuild a log that must be given up: see `UnreadableMark`.
    func awaitOtherCopies(
        of directory: DataDirectory, _ configuration: Configuration.Cluster
    ) throws(StoreError) {
        guard let mark = try UnreadableMark(directory), let plan = cluster else { return }
        // The seeds may lead to nodes whose addresses have changed.
        let seeds = mark.awaited.values.map(SeedAddress.address) + configuration.join
        for attempt in 0... {
            let running = try findRunning(seeds + configuration.nodes, plan, directory)
            let missing = mark.awaited.filter { !running.contains($0.key) }.map { "\($0.value)" }
            if missing.isEmpty { return }
            try checkCancellation(directory)
            guard attempt % Self.attemptsPerNotice == 0 else { continue }
            let names = missing.sorted().joined(separator: ", ")
            log(.error, "LOG_DAMAGED waiting for \(names) to run: \(mark.problem)")
        }
    }

    private func findRunning(
        _ seeds: [SeedAddress], _ plan: ClusterLinks, _ directory: DataDirectory
    ) throws(StoreError) -> [NodeID] {
        let addresses = Self.lookUp(seeds, besides: plan.options.address) { _ in }.addresses
        do {
            return try SeedShell.ask(
                addresses, plan, kind: MessageKind.linked.rawValue, for: .all,
                within: Self.copiesInterval,
                isCancelled: { [adminGateway] in adminGateway?.isStartCancelled == true },
                notice: { _ in }
            ).filter { $0.cluster == plan.cluster }.map(\.node)
        } catch {
            throw StoreError(.inputOutput, directory.path, "\(error)")
        }
    }
}
