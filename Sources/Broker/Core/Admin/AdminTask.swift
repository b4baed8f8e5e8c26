import Inbox
import Retain

/// What of a request waits for the answer of a range.
enum AdminStep {
    case retainedList(RetainPosition, isWildcard: Bool)
    case retainedShow
    case retainedClear
    case storedSessions(AdminList)
    /// The session's record is asked for, then its owner.
    case record(AdminSessionName)
    case owner(AdminSession?, clientID: [UInt8])
    case subscriptions
    /// The session's owner is asked for, then its end is proposed.
    case terminateOwner(AdminSessionName, publishesWill: Bool)
    case terminate(AdminSessionName, owner: OwnerResponse?)
    case subscribe(AdminStoredChange)
    case route(AdminStoredChange)
}

/// A request on its way through the ranges: its ticket, and what follows the next answer.
struct AdminTask {
    let ticket: UInt64
    let step: AdminStep
}
