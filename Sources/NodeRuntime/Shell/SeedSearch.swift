import Base
import Cluster
import EventLoops
import KV

/// Searches for the other nodes of a known cluster until this node is ready. After the whole
/// cluster has been stopped, every address on this node's disk may be out of date, and the other
/// nodes may start much later.
///
/// The starting thread resolves and queries the seeds. A worker takes the responses and notifies
/// all loops.
final class SeedSearch: Sendable {
    /// How long the seeds have to respond before their names are resolved again.
    private static let roundTime = Duration.seconds(2)

    private let seeds: [SeedAddress]
    /// The responses of the last round: at most one for each address.
    private let found = Guarded<[SeedShell.Response]>([])

    init(_ seeds: [SeedAddress]) { self.seeds = seeds }

    /// Blocks the calling thread. Posts an empty message to `worker` when there is something to
    /// `take`.
    func run(
        _ plan: ClusterLinks, until end: Latch, waking worker: LoopHandle,
        notice: (String) -> Void
    ) {
        while !end.hasOpened {
            // Names often do not resolve until their nodes run.
            let addresses = NodeOptions.lookUp(seeds, besides: plan.options.address) { _ in }
                .addresses
            do {
                let responses = try SeedShell.ask(
                    addresses, plan, kind: MessageKind.linked.rawValue, for: .all,
                    within: Self.roundTime, isCancelled: { end.hasOpened }, notice: { _ in })
                if end.hasOpened { return }
                let others = responses.filter { $0.cluster == plan.cluster && $0.node != plan.node }
                found.withLock { $0 = others }
                _ = worker.post([])
            } catch {
                return notice("no longer looking for nodes at new addresses: \(error)")
            }
        }
    }

    func take() -> [SeedShell.Response] { found.withLock { exchange(&$0, with: []) } }
}
