import Base
import EventLoops

/// Resolves the DNS names of seeds on a separate thread, because a lookup can take seconds.
///
/// ```
///   loop -- begin --> thread: HostLookup --> LateAnswers --> loop's next turn: take
/// ```
/// Seeds that are IP addresses need no thread. Owned by the gossip's loop.
final class SeedLookup {
    private let seeds: [GossipSeed]
    private let worker: WorkerIndex
    private let responses: CompletionQueue<[IPAddress]>
    /// The last addresses resolved for each seed. A failed lookup keeps the previous addresses.
    private var found: [[IPAddress]]
    /// For each seed, whether a lookup is in flight.
    private var isOpen: [Bool]
    private var pool: BlockingPool?

    init(_ seeds: [GossipSeed], loop: LoopHandle) {
        self.seeds = seeds
        worker = loop.worker
        responses = CompletionQueue(loops: Int(worker.rawValue) + 1)
        responses.connect([loop])
        found = seeds.map { seed in IPAddress(seed.host).map { [$0] } ?? [] }
        isOpen = seeds.map { _ in false }
    }

    var hasNames: Bool { seeds.contains { IPAddress($0.host) == nil } }

    /// All known seed addresses with their ports.
    var addresses: [MemberAddress] {
        zip(seeds, found).flatMap { seed, addresses in
            addresses.map { MemberAddress($0, port: seed.port) }
        }
    }

    /// Starts a lookup for each DNS name that has none in flight.
    func begin() {
        guard hasNames else { return }
        let pool = pool ?? BlockingPool(threadCount: 1, queueLimit: MembershipLimits.seedsMax)
        self.pool = pool
        for (index, seed) in seeds.enumerated() where !isOpen[index] && IPAddress(seed.host) == nil
        {
            let (responses, worker) = (responses, worker)
            isOpen[index] = pool.submit {
                let result = HostLookup.addresses(of: seed.host)
                responses.put((try? result.get()) ?? [], worker: worker, token: UInt64(index))
            }
        }
    }

    /// Collects completed lookups. Returns true if any address changed.
    func take() -> Bool {
        var isNew = false
        for (token, addresses) in responses.take(worker) {
            let index = Int(token)
            isOpen[index] = false
            if addresses.isEmpty || addresses == found[index] { continue }
            found[index] = addresses
            isNew = true
        }
        return isNew
    }

    /// Stops without waiting for lookups in flight.
    func end() { pool?.abandon() }
}
