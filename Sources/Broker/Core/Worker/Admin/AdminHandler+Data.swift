import Base
import Inbox
import NodeAPI
import Retain

/// The step of a `DataRequest` that is waiting for a range's response.
enum DataStep {
    case groups
    case queue
    case expireSessions
    /// Lists a page of topics. The `retainedExpired` step follows and deletes the old ones.
    case retainedCandidates(AdminList, RetainPosition, isWildcard: Bool, ageSeconds: UInt32)
    /// `cursor` is the position of the listed page, and `next` that of the following page.
    case retainedExpired(cursor: [UInt8], next: [UInt8])
    case retained(RetainPosition, isWildcard: Bool)
    case publishOnce
    case publishState
    /// The command or query of a `ConnectorRequest`, a `SessionPreparation` or an `inboxQuery`.
    case connector
}

/// Dispatches the steps of each `DataRequest`.
extension AdminHandler {
    func carryOut(_ request: DataRequest, _ ticket: UInt64) {
        switch request {
        case .groups(let list): listGroups(list, ticket)
        case .prepare(let session): prepare(session, ticket)
        case .inboxQuery(let key, let query):
            let task = AdminTask(ticket: ticket, step: .data(.connector))
            if !services.sendQuery(.inbox, key, .admin(task), query) {
                respond(ticket, .refused(.busy))
            }
        case .storedQueue(let list): peekStored(list, isGroup: false, ticket)
        case .groupQueue(let list): peekStored(list, isGroup: true, ticket)
        case .connectionQueue(let list, let token): peekConnection(list, token: token, ticket)
        case .disconnectMatching(let list, let redirect): disconnect(list, redirect, ticket)
        case .disconnect(let name, let redirect):
            withConnection(name, ticket) { session in
                disconnect(session, redirect)
                respond(ticket, .data(.removed(1, cursor: [])))
            }
        case .expireSessions(let list, let seconds): expireSessions(list, seconds, ticket)
        case .expireRetained(let list, let seconds): expireRetained(list, seconds, ticket)
        case .retained(let list):
            listRetained(list, readsRecords: true, ticket) { .data(.retained($0, isWildcard: $1)) }
        case .publishOnce(let publish, let key, let fingerprint):
            publishOnce(publish, key: key, fingerprint: fingerprint, ticket)
        case .publishState(let tenant, let key): queryPublishState(tenant, key: key, ticket)
        }
    }

    func rangeResponded(_ step: DataStep, _ ticket: UInt64, _ result: RawSpan) {
        switch step {
        case .groups: groupsListed(ticket, result)
        case .queue: queuePeeked(ticket, result)
        case .expireSessions: sessionsExpired(ticket, result)
        case .retainedCandidates(let list, let position, let isWildcard, let seconds):
            clearOld(list, position, isWildcard: isWildcard, ageSeconds: seconds, ticket, result)
        case .retainedExpired(let cursor, let next):
            retainedExpired(cursor: cursor, next: next, ticket, result)
        case .retained(let position, let isWildcard):
            respond(ticket, retainedPreviews(position, isWildcard: isWildcard, result))
        case .publishOnce: keyedPublishStored(ticket, result)
        case .publishState: publishStateShown(ticket, result)
        case .connector: respond(ticket, .bytes(result.array))
        }
    }

    func sendQuery(_ query: InboxQuery, at key: [UInt8], _ step: DataStep, _ ticket: UInt64) {
        let task = AdminTask(ticket: ticket, step: .data(step))
        if !services.sendQuery(.inbox, key, .admin(task), query.encoded) {
            respond(ticket, .refused(.busy))
        }
    }

    func propose(_ command: InboxCommand, at key: [UInt8], _ step: DataStep, _ ticket: UInt64) {
        let task = AdminTask(ticket: ticket, step: .data(step))
        if !services.propose(.inbox, key, .admin(task), { command.encode(into: &$0) }) {
            respond(ticket, .refused(.busy))
        }
    }
}
