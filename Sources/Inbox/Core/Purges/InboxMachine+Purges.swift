import Base
import MQTT
import RangeAPI

/// Applies a `PurgeCommand`.
///
/// | Record | Purge of its tenant | Purge of its user |
/// |---|---|---|
/// | persistent session | ends, and its queue is dropped | ends as if it had expired |
/// | will | discarded | published |
/// | shared group | ends, and its queue is dropped | stays |
/// | queue in a sink for all tenants | ends, and is dropped | stays |
/// | idempotency keys | removed | stay |
/// | delayed messages | counted; `cancelDelayed` removes them | not counted; likewise |
/// | outbox, hand-over, route changes | counted until they are complete | continue |
///
/// The queues of other sinks, streams and declared groups go with their definitions.
extension InboxMachine {
    func purge(_ command: PurgeCommand, _ position: ApplyPosition, _ output: MachineOutput) {
        let (records, next) = slice(
            of: command.tenant, from: command.firstBucket, toEnd: command.through > 0
        ) { command.user.isEmpty ? hasTenantData($0) : isSession($0, of: command.user) }
        var result = PurgeResult()
        result.next = next
        for index in records {
            count(index, in: &result)
            guard command.through > 0, sessions[index].pointee.incarnation <= command.through
            else { continue }
            if command.user.isEmpty {
                removeTenantData(index, position, output)
            } else {
                terminate(index, publishesWill: true, position, output)
            }
        }
        result.respond(into: &output.result)
    }

    private func isSession(_ index: Int32, of user: [UInt8]) -> Bool {
        let session = sessions[index]
        return session.pointee.kind == .stored && session.pointee.role.isClient
            && user.elementsEqual(session.pointee.bytes.principal)
    }

    private func hasTenantData(_ index: Int32) -> Bool {
        let session = sessions[index]
        if session.pointee.role.livesWithTenant { return session.pointee.kind == .stored }
        guard !session.pointee.role.isHiddenFromSessions, session.pointee.declaration == nil else {
            return false
        }
        if session.pointee.kind != .residue || session.pointee.bytes.will != nil { return true }
        guard let extras = session.pointee.extras else { return false }
        return extras.hasWork || extras.handOver != nil || extras.delayed != nil
            || !extras.idempotency.isEmpty
    }

    private func count(_ index: Int32, in result: inout PurgeResult) {
        let session = sessions[index]
        result.records += 1
        if session.pointee.kind == .group || session.pointee.role.livesWithTenant {
            if backlog(index).messages > 0 { result.backlogs += 1 }
        } else if session.pointee.kind == .stored {
            result.sessions += 1
        }
        result.delayedMessages += session.pointee.extras?.delayed?.count ?? 0
        result.newest = max(result.newest, session.pointee.incarnation, 1)
    }

    private func removeTenantData(
        _ index: Int32, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        switch sessions[index].pointee.kind {
        case .group:
            let members = extras(index).group.members
            if sessions[index].pointee.declaration == nil { stopAwaitingMembers(index) }
            if members.isEmpty { lastMemberLeft(index, position, output) }
            for member in members.reversed() { _ = removeMember(index, member, position, output) }
        case .stored where sessions[index].pointee.role.livesWithTenant:
            CoverageMark.tenantQueuePurged.reach()
            endSession(index, position, output, .purged)
            putMetaOrRemove(index, output)
        case .stored, .willOnly:
            terminate(index, publishesWill: false, position, output)
        case .residue:
            discardWill(index, output)
            removeKeys(of: index, expiringBy: .max, output)
            putMetaOrRemove(index, output)
        }
    }
}
