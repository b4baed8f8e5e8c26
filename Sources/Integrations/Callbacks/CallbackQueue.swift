import Base

/// The requests of one callback that wait or are in progress. Not thread-safe.
///
/// Tenants take turns, within a tenant its addresses, and within an address its clients. The last
/// eighth of the slots goes only to tenants that hold less than an eighth, so a tenant whose
/// requests are slow cannot make another wait for them.
package struct CallbackQueue<Request> {
    /// A request with what it is charged for.
    package struct Entry {
        package let request: Request
        package let client: CallbackClient
        fileprivate let bytes: Int
    }

    /// What a tenant, or all tenants together, hold.
    private struct Usage {
        var slots = 0
        /// The bytes of the requests that wait or are in progress.
        var bytes = 0
    }

    private let slotsMax: Int
    private let waitingMax: Int
    private let bytesMax: Int
    private let waiting = FairQueue<Entry>()
    private var total = Usage()
    /// Has no entry for a tenant without requests.
    private var tenants: [String: Usage] = [:]

    /// Requests of up to `bytesMax / waitingMax` bytes are limited only by their number.
    package init(slotsMax: Int, waitingMax: Int, bytesMax: Int) {
        self.slotsMax = slotsMax
        self.waitingMax = waitingMax
        self.bytesMax = bytesMax
    }

    /// Queues a request. Returns the request for which there is no room, if any: this one, or the
    /// newest of a larger group. `bytes` must be positive.
    package mutating func add(_ request: Request, of client: CallbackClient, bytes: Int) -> Request?
    {
        let held = tenants[client.tenant.text]?.bytes ?? 0
        // A tenant leaves as many bytes free as it holds.
        if bytes > bytesMax / waitingMax, held + bytes > bytesMax - total.bytes { return request }
        var displaced: Entry?
        if waiting.count >= waitingMax {
            displaced = waiting.displace(for: client.path)
            guard let displaced else { return request }
            charge(displaced.client, slots: 0, bytes: -displaced.bytes)
        }
        waiting.append(Entry(request: request, client: client, bytes: bytes), to: client.path)
        charge(client, slots: 0, bytes: bytes)
        return displaced?.request
    }

    /// Gives the free slots to waiting requests. Each of them must be passed to `finish`.
    package mutating func start() -> [Entry] {
        var started: [Entry] = []
        while total.slots < slotsMax, let entry = waiting.next(among: mayStart) {
            charge(entry.client, slots: 1, bytes: 0)
            started.append(entry)
        }
        return started
    }

    package mutating func finish(_ entry: Entry) {
        charge(entry.client, slots: -1, bytes: -entry.bytes)
    }

    private func mayStart(_ tenant: String) -> Bool {
        let reserved = slotsMax / 8
        return total.slots < slotsMax - reserved || (tenants[tenant]?.slots ?? 0) < reserved
    }

    private mutating func charge(_ client: CallbackClient, slots: Int, bytes: Int) {
        total.slots += slots
        total.bytes += bytes
        var usage = tenants[client.tenant.text] ?? Usage()
        usage.slots += slots
        usage.bytes += bytes
        tenants[client.tenant.text] = usage.bytes > 0 ? usage : nil
    }
}

extension CallbackQueue.Entry: Sendable where Request: Sendable {}
