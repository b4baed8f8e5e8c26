import Base

/// The memory that one machine has charged to each tenant, for a machine that keeps no other record
/// of its tenants. Owned by that machine; one line for each tenant that has had state in it.
package final class MemoryCharges {
    private let ledger: UsageLedger
    private var lines: [[UInt8]: UsageLedger.Line] = [:]
    private var last: UsageLedger.Line?

    package init(_ ledger: UsageLedger) { self.ledger = ledger }

    /// Empty charges in the same ledger.
    package func sibling() -> MemoryCharges { MemoryCharges(ledger) }

    /// `bytes` may be negative.
    package func add(_ bytes: Int, to tenant: UnsafeRawBufferPointer) {
        if let last, last.tenant.withUnsafeBytes({ KeyOrder.compare($0, tenant) == 0 }) {
            return last.amounts.memoryBytes += bytes
        }
        let name = Array(tenant)
        let line = lines[name] ?? ledger.separateLine(of: name)
        lines[name] = line
        last = line
        line.amounts.memoryBytes += bytes
    }

    package func releaseAll() {
        for line in lines.values { line.amounts = .zero }
    }
}
