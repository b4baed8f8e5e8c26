import Policy

/// The events that wait for one webhook URL. Not thread-safe.
///
/// Each tenant's events stay in order. Tenants take turns in filling a batch, and a full queue
/// discards from the tenants with the most bytes.
package struct WebhookQueue: Sendable {
    /// The largest body of a request. Common servers accept 1 MiB.
    package static let batchBytesMax = 512 << 10

    /// An event with its position among those of all tenants.
    private typealias Entry = (number: Int, event: EncodedPlatformEvent)

    /// The events of one tenant, oldest first.
    private struct Backlog {
        /// A slice keeps removed elements alive, so they are set to nil first.
        private var entries: ArraySlice<Entry?> = []
        private(set) var byteCount = 0

        var oldest: Entry? { entries.first ?? nil }
        var all: [Entry] { entries.compactMap { $0 } }

        mutating func append(_ entry: Entry) {
            entries.append(entry)
            byteCount += entry.event.byteCount
        }

        mutating func removeOldest() {
            byteCount -= oldest?.event.byteCount ?? 0
            entries[entries.startIndex] = nil
            entries.removeFirst()
        }
    }

    /// None is empty.
    private var backlogs: [TenantName: Backlog] = [:]
    /// The keys of `backlogs`, with the one that is served next first.
    private var rotation: ArraySlice<TenantName> = []
    private var lastNumber = 0
    private var byteCount = 0
    package private(set) var count = 0

    package init() {}

    /// Appends events, and returns how many it has discarded: those that fit into no batch, and
    /// those beyond `bytesMax`.
    package mutating func append(_ added: [EncodedPlatformEvent], bytesMax: Int) -> Int {
        let offered = count + added.count
        for event in added where event.byteCount <= Self.batchBytesMax {
            if backlogs[event.tenant] == nil { rotation.append(event.tenant) }
            lastNumber += 1
            backlogs[event.tenant, default: Backlog()].append((lastNumber, event))
            byteCount += event.byteCount
            count += 1
        }
        // The margin saves sorting the tenants for every event.
        if byteCount > bytesMax { shrink(to: bytesMax - bytesMax / 256) }
        return offered - count
    }

    package func hasFullBatch(size: Int) -> Bool {
        count >= size || byteCount >= Self.batchBytesMax
    }

    /// Removes up to `size` events, and returns them in the order of their arrival. An event's
    /// `byteCount` exceeds its JSON by more than the punctuation of a body.
    package mutating func takeBatch(size: Int) -> [EncodedPlatformEvent] {
        var batch: [Entry] = []
        var room = Self.batchBytesMax
        while batch.count < size, let tenant = rotation.first,
            let entry = backlogs[tenant]?.oldest, entry.event.byteCount <= room
        {
            room -= entry.event.byteCount
            batch.append(entry)
            remove(oldest: entry.event)
            rotation.removeFirst()
            if backlogs[tenant] != nil { rotation.append(tenant) }
        }
        return batch.sorted { $0.number < $1.number }.map(\.event)
    }

    /// Removes all events, and returns them in the order of their arrival.
    package mutating func takeAll() -> [EncodedPlatformEvent] {
        let entries = backlogs.values.flatMap(\.all)
        self = WebhookQueue()
        return entries.sorted { $0.number < $1.number }.map(\.event)
    }

    /// Cuts the largest backlogs down to a common level, at which all fit into `target` bytes.
    private mutating func shrink(to target: Int) {
        let sizes = rotation.map { (tenant: $0, bytes: backlogs[$0]?.byteCount ?? 0) }
            .sorted { $0.bytes > $1.bytes }
        var (larger, room) = (sizes.count, target)
        while larger > 1, sizes[larger - 1].bytes <= room / larger {
            larger -= 1
            room -= sizes[larger].bytes
        }
        for (tenant, _) in sizes.prefix(larger) {
            while byteCount > target, (backlogs[tenant]?.byteCount ?? 0) > room / larger,
                let entry = backlogs[tenant]?.oldest
            {
                remove(oldest: entry.event)
            }
        }
        rotation = rotation.filter { backlogs[$0] != nil }[...]
    }

    /// The caller updates `rotation`.
    private mutating func remove(oldest event: EncodedPlatformEvent) {
        backlogs[event.tenant]?.removeOldest()
        if backlogs[event.tenant]?.byteCount == 0 { backlogs[event.tenant] = nil }
        byteCount -= event.byteCount
        count -= 1
    }
}
