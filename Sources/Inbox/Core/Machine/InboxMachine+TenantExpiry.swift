import Base
import RangeAPI
import MQTT

/// Ends the idle sessions of a tenant on an operator's request.
extension InboxMachine {
    func expireTenant(
        _ command: ExpireTenantCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        let (idle, next) = slice(of: command.tenant, from: command.firstBucket, toEnd: true) {
            isIdle($0, seconds: command.idleSeconds)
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

    /// Selects the records of a tenant that one command handles, and returns the bucket at which
    /// the next command continues. `toEnd` tells that the command will end their sessions.
    ///
    /// It takes whole buckets until a limit is reached, so that all replicas stop at the same
    /// record.
    func slice(of name: [UInt8], from first: UInt16, toEnd: Bool, where isWanted: (Int32) -> Bool)
        -> (records: [Int32], next: Int)
    {
        var (from, scanned, work) = (Int(first), 0, 0)
        var records: [Int32] = []
        let tenant = tenants.find(name)
        // Each subscription takes several times its memory until its route is removed.
        let isPaced = toEnd && version.pacesTenantExpiry
        var routes = isPaced ? pendingRemovals(of: tenant) : 0
        while let bucket = sessions.firstOccupiedBucket(from: from) {
            guard scanned < InboxLimits.listScanMax, work < InboxLimits.expireSessionsPerCommand,
                routes < InboxLimits.expiringRoutesMax
            else { return (records, bucket) }
            sessions.forEach(inBucket: bucket) { index in
                scanned += 1
                guard sessions[index].pointee.tenant == tenant, isWanted(index) else { return }
                records.append(index)
                if isPaced { routes += Int(sessions[index].pointee.subscriptionCount) }
                if toEnd { work += 1 + Int(sessions[index].pointee.queue?.residentCount ?? 0) / 16 }
            }
            from = bucket + 1
        }
        return (records, endBucket.map(Int.init) ?? BucketHeads.bucketCount)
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
        guard session.pointee.kind == .stored, !session.pointee.isConnected,
            !session.pointee.role.isHiddenFromSessions
        else { return false }
        guard seconds > 0 else { return true }
        guard let since = session.pointee.offlineSince else { return false }
        return since + UInt64(seconds) * 1_000 <= time.milliseconds
    }
}
