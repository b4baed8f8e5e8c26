import Base
import EventLoops
import NodeAPI
import NodeSetup
import Policy

/// The HTTP listener's own state: API keys, the version, request counts and cached metrics.
///
/// Shared by the listener's threads and the thread that reloads the configuration.
package final class AdminState: Sendable {
    private struct Counts {
        var requests = 0
        var evictedConnections = 0
        var slots = RequestSlots()
    }

    package let version: String
    package let startedAtMilliseconds: UInt64
    package let process: ProcessControl
    /// The TLS contexts of all listeners, whose expiry is a metric.
    let certificates: [TLSContextStore]
    let tenantLabels = TenantLabels()
    let keyUses = KeyUseRecorder()
    let requests: RequestTable
    private let keys: Guarded<APIKeyTable>
    private let generated = Guarded<GeneratedKey?>(nil)
    private let bodyLimit: Guarded<Int>
    private let memory: LargeMemory
    private let counts = Guarded(Counts())
    /// The most recent metrics that each loop reported.
    private let snapshot = Guarded<[WorkerIndex: MetricsSnapshot]>([:])

    package init(
        version: String, startedAtMilliseconds: UInt64, keys: APIKeyTable, bodyBytesMax: Int,
        process: ProcessControl, certificates: [TLSContextStore] = [],
        requestLimits: RequestLimits = RequestLimits(), memory: LargeMemory = LargeMemory()
    ) {
        self.memory = memory
        requests = RequestTable(requestLimits)
        self.certificates = certificates
        self.process = process
        self.version = version
        self.startedAtMilliseconds = startedAtMilliseconds
        self.keys = Guarded(keys)
        bodyLimit = Guarded(bodyBytesMax)
    }

    /// Applies reloaded API keys and the body size limit.
    package func reload(keys table: APIKeyTable, bodyBytesMax: Int) {
        keys.withLock { $0 = table }
        bodyLimit.withLock { $0 = bodyBytesMax }
    }

    /// The maximum size of a request body.
    package var bodyBytesMax: Int { bodyLimit.withLock { $0 } }

    package var keyTable: APIKeyTable { keys.withLock { $0 } }

    /// Counts only while `keyTable` is empty.
    package var generatedKey: GeneratedKey? {
        get { generated.withLock { $0 } }
        set { generated.withLock { $0 = newValue } }
    }

    /// `requestCount` is the number of requests since the start. `openCount` is the number in
    /// flight.
    package var requestCount: Int { counts.withLock { $0.requests } }
    package var openCount: Int { counts.withLock { $0.slots.openCount } + requests.openCount }

    /// The number of idle connections that were closed to make room for new ones.
    package var evictedConnectionCount: Int { counts.withLock { $0.evictedConnections } }

    func countEvictedConnections(_ count: Int) {
        counts.withLock { $0.evictedConnections += count }
    }

    func countRequest() { counts.withLock { $0.requests += 1 } }

    /// Takes a slot. Returns false if the owner may have no more requests in flight.
    func begin(_ owner: RequestSlots.Owner) -> Bool { counts.withLock { $0.slots.begin(owner) } }

    /// Counts a request that waits for a reply. Returns nil if the table has no room for it.
    func beginWaiting(_ caller: Caller) -> WaitingRequest? {
        countRequest()
        return requests.add(caller, bodyBytesMax: bodyBytesMax)
    }

    /// Counts more of a request's body. Returns false if there is no room for it.
    func receive(_ byteCount: Int, for owner: RequestSlots.Owner) -> Bool {
        let limit = bodyBytesMax
        return counts.withLock { $0.slots.receive(byteCount, for: owner, bodyBytesMax: limit) }
    }

    /// Large bodies get as much room as the uploads of MQTT clients. They do not share that pool,
    /// because a slow HTTP client would hold it.
    func takeLarge(_ byteCount: Int, for owner: RequestSlots.Owner) -> Bool {
        let capacity = memory.limit(of: .uploads)
        return counts.withLock { $0.slots.takeLarge(byteCount, for: owner, capacity: capacity) }
    }

    func releaseLarge(_ byteCount: Int, for owner: RequestSlots.Owner) {
        counts.withLock { $0.slots.releaseLarge(byteCount, for: owner) }
    }

    func end(_ owner: RequestSlots.Owner, byteCount: Int) {
        counts.withLock { $0.slots.end(owner, byteCount: byteCount) }
    }

    /// Returns a loop's current metrics (`told`), or its last known metrics if it did not respond.
    /// Without this fallback, summed counters would drop and then rise again. Returns nil if the
    /// loop has never responded.
    func snapshot(of worker: WorkerIndex, reported: MetricsSnapshot?) -> MetricsSnapshot? {
        snapshot.withLock { known in
            if let reported { known[worker] = reported }
            return known[worker]
        }
    }
}
