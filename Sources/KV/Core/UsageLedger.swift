import Base

/// What the tenants hold in the ranges homed on one worker: counted by the machines as commands
/// are applied, taken by the worker once per turn.
///
/// One per worker, shared by its machines; that of a node's first worker also counts the ranges of
/// other nodes (`RemoteRanges`). Bounded by the tenants that hold something.
package final class UsageLedger {
    /// Amounts of one tenant, or what they have changed by.
    package struct Amounts: AdditiveArithmetic {
        package var storedSessions = 0
        package var storedBytes = 0
        package var subscriptions = 0
        package var sharedSubscriptions = 0
        package var retainedTopics = 0
        package var retainedBytes = 0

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
                retainedBytes: retainedBytes + times * other.retainedBytes)
        }
    }

    /// What one tenant has in one range.
    package struct Holding: Equatable {
        package let tenant: [UInt8]
        package var amounts: Amounts

        package init(tenant: [UInt8], amounts: Amounts = .zero) {
            self.tenant = tenant
            self.amounts = amounts
        }
    }

    /// One tenant's line: machines keep it as long as they hold something of the tenant.
    package final class Line {
        package let tenant: [UInt8]
        private unowned let ledger: UsageLedger
        package var amounts = Amounts() {
            didSet {
                if !isChanged { ledger.changed.append(self) }
                isChanged = true
            }
        }
        /// What the worker was last told.
        fileprivate var told = Amounts()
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

    /// The line of a tenant, made with the first call.
    package func line(of tenant: [UInt8]) -> Line {
        if let line = lines[tenant] { return line }
        let line = Line(tenant, self)
        lines[tenant] = line
        return line
    }

    /// A further line of a tenant, for a machine that wants to know its own part.
    package func separateLine(of tenant: [UInt8]) -> Line { Line(tenant, self) }

    /// What a tenant holds, separate lines apart.
    package func amounts(of tenant: [UInt8]) -> Amounts { lines[tenant]?.amounts ?? Amounts() }

    /// Hands out what has changed since the last call.
    package func drain(_ body: (_ tenant: [UInt8], _ changes: Amounts) -> Void) {
        for line in changed {
            line.isChanged = false
            let changes = line.amounts - line.told
            line.told = line.amounts
            if changes != Amounts() { body(line.tenant, changes) }
            // A machine that still has the line may go on with it: changes add up all the same.
            if line.amounts == Amounts(), lines[line.tenant] === line { lines[line.tenant] = nil }
        }
        changed.removeAll(keepingCapacity: true)
    }
}
