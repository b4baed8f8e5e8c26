import Base
import Policy

/// The few large messages that stay in memory during a shortage, because several clients download
/// them. Reading one again for each slice would take more memory, and so prolong the shortage.
///
/// Owned by one worker. Invariant: the tenant is credited for each record here, so that keeping it
/// makes none of the tenant's other clients wait.
struct PinnedRecords {
    private struct Pin {
        let key: UInt64
        let record: HeldRecord
        let tenant: TenantSlot

        /// The rest keeps the tenant's account active, and with it the reviews.
        var credit: Int { record.block.count - Download.smallPieceBytes }
    }

    /// The workers together may pin this fraction of `limits.memory`.
    static var limitDivisor: Int { 8 }
    private static var countMax: Int { 4 }
    /// The references of a pin and of `SharedRecords`.
    private static var ownReferences: Int { 2 }

    private var pins: [Pin] = []
    private var lastDeclined: (key: UInt64, session: SessionRef)?

    var isEmpty: Bool { pins.isEmpty }
    var count: Int { pins.count }

    func contains(_ key: UInt64) -> Bool { pins.contains { $0.key == key } }

    /// Returns whether a download may keep a message that has no other room. A message is pinned
    /// when two clients in a row ask for it.
    mutating func admit(
        _ download: Download, of tenant: TenantSlot, bytesMax: Int, _ account: inout MemoryAccount
    ) -> Bool {
        guard let record = download.cachedRecord, record.block.count == download.size else {
            return false
        }
        if let pin = pins.first(where: { $0.key == download.key }) {
            return pin.record.block.bytes.baseAddress == record.block.bytes.baseAddress
        }
        guard let last = exchange(&lastDeclined, with: (download.key, download.session)),
            last.key == download.key, last.session != download.session,
            pins.count < Self.countMax,
            pins.reduce(download.size, { $0 + $1.record.block.count }) <= bytesMax
        else { return false }
        record.block.retain()
        let pin = Pin(key: download.key, record: HeldRecord(record.block), tenant: tenant)
        account.charge(-pin.credit, to: tenant)
        pins.append(pin)
        return true
    }

    /// The keys of the records that nobody reads, or that have room in their tenant's account.
    func unneeded(hasRoom: (_ bytes: Int, TenantSlot) -> Bool) -> [UInt64] {
        pins.filter {
            $0.record.block.references <= Self.ownReferences || hasRoom($0.credit, $0.tenant)
        }.map(\.key)
    }

    mutating func remove(_ key: UInt64, _ account: inout MemoryAccount) {
        guard let index = pins.firstIndex(where: { $0.key == key }) else { return }
        let pin = pins.remove(at: index)
        account.charge(pin.credit, to: pin.tenant)
    }
}
