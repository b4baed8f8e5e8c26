import Inbox
import NodeAPI
import Retain

/// The step of an admin request that is waiting for a range's response.
enum AdminStep {
    case retainedList(RetainPosition, isWildcard: Bool)
    case configuration
    case retainedShow
    case retainedClear
    case storedSessions
    case data(DataStep)
    /// Queries the session's record. The `owner` step follows.
    case record(AdminSessionName)
    case owner(AdminSession?, clientID: [UInt8])
    case subscriptions
    /// Queries the session's owner. The `terminate` step follows and proposes the deletion.
    case terminateOwner(AdminSessionName, publishesWill: Bool)
    case terminate(AdminSessionName, owner: OwnerResponse?)
    case subscribe(AdminStoredChange)
    case route(AdminStoredChange)
}

/// An admin request that is waiting for a range: its ticket, and the step that handles the next
/// response.
struct AdminTask {
    let ticket: UInt64
    let step: AdminStep
}
