import Base
import KV
import Policy

/// One tenant's usage in the ranges of one worker.
///
/// A replica can shrink before `UsageCorrections` follows, which makes the total negative for a
/// moment. Owned by that worker. Invariant: its part of the tenant's account is never negative.
final class WorkerUsage {
    let name: TenantName
    let account: TenantAccount
    private var total = UsageLedger.Amounts.zero

    init(_ name: TenantName, _ account: TenantAccount) {
        self.name = name
        self.account = account
    }

    /// Returns the changes for the account.
    func add(_ changes: UsageLedger.Amounts) -> UsageLedger.Amounts {
        let before = counted
        total += changes
        return counted - before
    }

    private var counted: UsageLedger.Amounts {
        var amounts = total
        amounts.storedSessions = max(total.storedSessions, 0)
        amounts.storedBytes = max(total.storedBytes, 0)
        amounts.subscriptions = max(total.subscriptions, 0)
        amounts.sharedSubscriptions = max(total.sharedSubscriptions, 0)
        amounts.retainedTopics = max(total.retainedTopics, 0)
        amounts.retainedBytes = max(total.retainedBytes, 0)
        amounts.delayedBytes = max(total.delayedBytes, 0)
        amounts.otherDiskBytes = max(total.otherDiskBytes, 0)
        amounts.streamBytes = max(total.streamBytes, 0)
        return amounts
    }
}
