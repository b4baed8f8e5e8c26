import Base
import Policy

/// The packets that wait for `UploadBudget`, both in order of arrival and by size.
///
/// Owned by `Uploads`. Invariant: each waiting packet is in `byArrival`, and in its line of
/// `bySize`. The lines also hold entries that have left, until `admit` skips or drops them.
struct UploadQueue {
    /// One wait of one packet.
    struct Entry {
        let session: SessionRef
        let tenant: TenantSlot
        let size: Int
        let since: Instant
        fileprivate let serial: Int
    }

    /// The lines are rebuilt when they hold this many entries for each packet, which needs two.
    private static var entriesPerPacketMax: Int { 4 }

    private var entries: [SessionRef: Entry] = [:]
    private var byArrival = TenantRotation<Entry>()
    /// Indexed by `UploadBudget.sizeClass`.
    private var bySize: [TenantRotation<Entry>] = []
    private var nextSerial = 0

    var isEmpty: Bool { entries.isEmpty }
    /// In an order that does not depend on hashing.
    var all: [Entry] { byArrival.all.filter(isWaiting) }

    subscript(session: SessionRef) -> Entry? { entries[session] }

    mutating func append(_ session: SessionRef, of tenant: TenantSlot, size: Int, now: Instant) {
        let entry = Entry(
            session: session, tenant: tenant, size: size, since: now, serial: nextSerial)
        nextSerial += 1
        entries[session] = entry
        enqueue(entry)
    }

    /// Returns whether the connection had a waiting packet.
    mutating func remove(_ session: SessionRef) -> Bool {
        !entries.isEmpty && entries.removeValue(forKey: session) != nil
    }

    /// Offers the first packet of each tenant and line to `take`, and removes those that it takes.
    mutating func admit(_ take: (Entry, UploadBudget.Pool) -> Bool) {
        Self.drain(&byArrival, &entries) { take($0, .main) }
        for index in bySize.indices {
            Self.drain(&bySize[index], &entries) { take($0, .bypass) }
        }
        let count = bySize.reduce(byArrival.count) { $0 + $1.count }
        guard count > Self.entriesPerPacketMax * entries.count else { return }
        let remaining = all
        byArrival = TenantRotation()
        bySize = []
        for entry in remaining { enqueue(entry) }
    }

    private func isWaiting(_ entry: Entry) -> Bool {
        entries[entry.session]?.serial == entry.serial
    }

    private mutating func enqueue(_ entry: Entry) {
        let index = UploadBudget.sizeClass(entry.size)
        while bySize.count <= index { bySize.append(TenantRotation()) }
        bySize[index].append(entry, for: entry.tenant)
        byArrival.append(entry, for: entry.tenant)
    }

    private static func drain(
        _ line: inout TenantRotation<Entry>, _ entries: inout [SessionRef: Entry],
        _ take: (Entry) -> Bool
    ) {
        // Skipping an entry that has left must not cost its tenant a turn.
        line.dropOldest { entries[$0.session]?.serial != $0.serial }
        while let entry = line.nextElement(where: {
            entries[$0.session]?.serial != $0.serial || take($0)
        }) {
            if entries[entry.session]?.serial == entry.serial { entries[entry.session] = nil }
        }
    }
}
