import Base

/// Per-tenant resource usage in the ranges homed on one worker. Machines update it as they apply
/// commands, and the worker collects the changes once per turn.
///
/// There is one ledger per worker, shared by its machines. The ledger of a node's first worker also
/// counts the ranges hosted on other nodes (`RemoteRanges`). Bounded by the number of tenants with
/// non-zero usage.
package final class UsageLedger {
    /// One tenant's usage, or a change in it.
    package struct Amounts: AdditiveArithmetic {
        package var storedSessions = 0
        package var storedBytes = 0
        package var subscriptions = 0
        package var sharedSubscriptions = 0
        package var retainedTopics = 0
        package var retainedBytes = 0
        /// The part of `storedBytes` that delayed messages take.
        package var delayedBytes = 0
        /// The disk space of wills, streams and hand-overs.
        package var otherDiskBytes = 0
        /// The part of `otherDiskBytes` that streams and hand-overs take. No share counts it.
        package var streamBytes = 0
        /// The memory of the replicas on this node, without the indexes of queues. Those are in
        /// `indexBytes`. Neither is reported to other nodes.
        package var memoryBytes = 0
        package var indexBytes = 0

        package static var zero: Amounts { Amounts() }
        package static func + (left: Amounts, right: Amounts) -> Amounts { left.adding(1, right) }
        package static func - (left: Amounts, right: Amounts) -> Amounts { left.adding(-1, right) }

        private func adding(_ times: Int, _ other: Amounts) -> Amounts {
            Amounts(
                storedSessions: storedSessions + times * other.storedSessions,
                storedBytes: storedBytes + times * other.storedBytes,
                subscriptions: subscriptions + times * other.subscriptions,
                sharedSubscriptions: sharedSubscriptions + times * other.sharedSubscriptions,
                retainedTopics: retainedTopics + times * other.retainedTopics,
                retainedBytes: retainedBytes + times * other.retainedBytes,
                delayedBytes: delayedBytes + times * other.delayedBytes,
                otherDiskBytes: otherDiskBytes + times * other.otherDiskBytes,
                streamBytes: streamBytes + times * other.streamBytes,
                memoryBytes: memoryBytes + times * other.memoryBytes,
                indexBytes: indexBytes + times * other.indexBytes)
        }
    }

    /// One tenant's usage in one range.
    package struct Holding: Equatable {
        package var tenant: [UInt8]
        package var amounts: Amounts

        package init(tenant: [UInt8], amounts: Amounts = .zero) {
            self.tenant = tenant
            self.amounts = amounts
        }
    }

    /// One tenant's counters. A machine keeps the line for as long as it holds data of that tenant.
    package final class Line {
        package let tenant: [UInt8]
        private unowned let ledger: UsageLedger
        package var amounts = Amounts() {
            didSet {
                if !isChanged { ledger.changed.append(self) }
                isChanged = true
            }
        }
        /// The amounts last reported to the worker.
        fileprivate var reported = Amounts()
        fileprivate var isChanged = false

        fileprivate init(_ tenant: [UInt8], _ ledger: UsageLedger) {
            self.tenant = tenant
            self.ledger = ledger
        }
    }

    private var lines: [[UInt8]: Line] = [:]
    private var changed: [Line] = []

    package init() {}

    package var isUnchanged: Bool { changed.isEmpty }

    /// Returns a tenant's line, creating it on first use.
    package func line(of tenant: [UInt8]) -> Line {
        if let line = lines[tenant] { return line }
        let line = Line(tenant, self)
        lines[tenant] = line
        return line
    }

    /// Returns an additional line for a tenant, for a machine that needs to know its own share.
    package func separateLine(of tenant: [UInt8]) -> Line { Line(tenant, self) }

    /// A tenant's usage, excluding separate lines.
    package func amounts(of tenant: [UInt8]) -> Amounts { lines[tenant]?.amounts ?? Amounts() }

    /// Calls `body` with the changes since the last call.
    package func drain(_ body: (_ tenant: [UInt8], _ changes: Amounts) -> Void) {
        for line in changed {
            line.isChanged = false
            let changes = line.amounts - line.reported
            line.reported = line.amounts
            if changes != Amounts() { body(line.tenant, changes) }
            // A machine that still references the line may keep using it: its changes are still
            // reported.
            if line.amounts == Amounts(), lines[line.tenant] === line { lines[line.tenant] = nil }
        }
        changed.removeAll(keepingCapacity: true)
    }
}
