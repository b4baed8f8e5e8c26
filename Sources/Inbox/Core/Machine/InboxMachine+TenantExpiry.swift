import Base
import RangeAPI
import MQTT

/// Ends the idle sessions of a tenant on an operator's request.
extension InboxMachine {
    /// Processes whole buckets until a limit is reached, so that all replicas stop at the same
    /// record.
    func expireTenant(
        _ command: ExpireTenantCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        var next = endBucket.map(Int.init) ?? BucketHeads.bucketCount
        var (from, scanned, work) = (Int(command.firstBucket), 0, 0)
        var idle: [Int32] = []
        let tenant = tenants.find(command.tenant)
        // Each subscription takes several times its memory until its route is removed.
        var routes = version.pacesTenantExpiry ? pendingRemovals(of: tenant) : 0
        while let bucket = sessions.firstOccupiedBucket(from: from) {
            guard scanned < InboxLimits.listScanMax, work < InboxLimits.expireSessionsPerCommand,
                routes < InboxLimits.expiringRoutesMax
            else {
                next = bucket
                break
            }
            sessions.forEach(inBucket: bucket) { index in
                scanned += 1
                guard sessions[index].pointee.tenant == tenant,
                    isIdle(index, seconds: command.idleSeconds)
                else { return }
                idle.append(index)
                if version.pacesTenantExpiry {
                    routes += Int(sessions[index].pointee.subscriptionCount)
                }
                work += 1 + Int(sessions[index].pointee.queue?.residentCount ?? 0) / 16
            }
            from = bucket + 1
        }
        for index in idle {
            endSession(index, position, output, .sessionExpired)
            schedule(index)
            trim(index)
            putMetaOrRemove(index, output)
        }
        output.result.append(status: .ok)
        output.result.append(bigEndian: UInt32(idle.count))
        output.result.append(bigEndian: UInt32(next))
    }

    /// The routes of a tenant's ended sessions that have not been removed yet.
    private func pendingRemovals(of tenant: UInt32?) -> Int {
        work.reduce(0) { sum, index in
            let session = sessions[index]
            guard session.pointee.tenant == tenant, session.pointee.kind == .residue else {
                return sum
            }
            return sum + (session.pointee.extras?.intents.count ?? 0)
        }
    }

    /// Whether a record is a persistent session that has been offline for at least `seconds`. If
    /// the time of its disconnection is not known, only 0 seconds qualify.
    private func isIdle(_ index: Int32, seconds: UInt32) -> Bool {
        let session = sessions[index]
        guard session.pointee.kind == .stored, session.pointee.connection < 0,
            !session.pointee.role.isHiddenFromSessions
        else { return false }
        guard seconds > 0 else { return true }
        guard let since = session.pointee.offlineSince else { return false }
        return since + UInt64(seconds) * 1_000 <= time.milliseconds
    }
}
