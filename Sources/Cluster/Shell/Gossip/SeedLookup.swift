import Base
import EventLoops

/// Turns names of seeds into addresses, on a thread of its own: name servers may take seconds.
///
/// ```
///  loop -- begin --> thread: HostLookup --> LateAnswers --> loop's next turn: take
/// ```
/// Addresses in the configuration need no thread. Owned by the loop of its gossip.
final class SeedLookup {
    private let seeds: [GossipSeed]
    private let worker: WorkerIndex
    private let responses: CompletionQueue<[IPAddress]>
    /// The last addresses found for each seed: a name server that fails takes nothing away.
    private var found: [[IPAddress]]
    /// Whether a seed's answer is awaited.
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

    /// Every address that is known, with its port.
    var addresses: [MemberAddress] {
        zip(seeds, found).flatMap { seed, addresses in
            addresses.map { MemberAddress($0, port: seed.port) }
        }
    }

    /// Looks up the names that are not being looked up already.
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

    /// Takes what has been found; true if something is new.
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

    /// Waits for nobody.
    func end() { pool?.abandon() }
}
