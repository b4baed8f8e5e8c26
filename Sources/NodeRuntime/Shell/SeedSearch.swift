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
    private let found: Guarded<[SeedShell.Response]>

    /// Ends the search that `setSearching` has started.
    private let background = Guarded<Latch?>(nil)

    init(_ seeds: [SeedAddress], reportingTo found: Guarded<[SeedShell.Response]> = Guarded([])) {
        self.seeds = seeds
        self.found = found
    }

    deinit { background.withLock { $0?.open() } }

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
                found.withLock {
                    $0 = responses.filter { $0.cluster != .none && $0.node != plan.node }
                }
                _ = worker.post([])
            } catch {
                return notice("no longer looking for nodes at new addresses: \(error)")
            }
        }
    }

    /// Starts or ends a search on a thread of its own, for a front node that has lost the stores.
    func setSearching(_ isWanted: Bool, _ plan: ClusterLinks, waking worker: LoopHandle) {
        background.withLock { current in
            if !isWanted { current.take()?.open() }
            guard isWanted, current == nil else { return }
            let end = Latch()
            current = end
            // The thread has its own object, so that the end of the node ends the search.
            let search = SeedSearch(seeds, reportingTo: found)
            DetachedThread.start(name: "apus-seeds") {
                search.run(plan, until: end, waking: worker) { _ in }
            }
        }
    }

    func take() -> [SeedShell.Response] { found.withLock { exchange(&$0, with: []) } }
}
