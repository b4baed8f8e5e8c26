import Base
import RangeAPI
import MQTT

/// Applies an `AuditCommand`. It takes whole buckets, so all replicas stop at the same record.
extension InboxMachine {
    /// What one renewed route or listed queue adds to a scan's cost, in records that are only read.
    private static var auditedItemCost: Int { 4 }
    /// `RangeLimits.resultBytesMax`, less the size of a result without queues.
    private static var auditedBytesMax: Int { (64 << 10) - 13 }

    func audit(_ command: AuditCommand, _ output: MachineOutput) {
        guard version.repairsAfterRecovery else { return output.result.append(status: .malformed) }
        let end = endBucket.map(Int.init) ?? BucketHeads.bucketCount
        var page = AuditPage(next: command)
        page.next.settled = firstBucketWithIntents(
            from: command.settled, to: min(command.visited, end))
        if page.next.settled == command.visited { visit(&page, end: end, output) }
        if command.mode != .afterRecovery { page.next.settled = page.next.visited }
        output.result.append(status: .ok)
        page.encode(into: &output.result)
    }

    /// Returns `end` if there is none.
    private func firstBucketWithIntents(from start: Int, to end: Int) -> Int {
        var from = start
        while from < end, let bucket = sessions.firstOccupiedBucket(from: from), bucket < end {
            var hasIntents = false
            sessions.forEach(inBucket: bucket) {
                if sessions[$0].pointee.extras?.intents.isEmpty == false { hasIntents = true }
            }
            if hasIntents { return bucket }
            from = bucket + 1
        }
        return end
    }

    private func visit(_ page: inout AuditPage, end: Int, _ output: MachineOutput) {
        var cost = 0
        var room = Self.auditedBytesMax
        while cost < InboxLimits.listScanMax, room >= 0, page.next.visited < end {
            guard let bucket = sessions.firstOccupiedBucket(from: page.next.visited) else {
                page.next.visited = end
                return
            }
            var records: [Int32] = []
            sessions.forEach(inBucket: bucket) { records.append($0) }
            // The order within a bucket differs between replicas, and the result must not.
            let queues = records.compactMap(auditedQueue).sorted {
                InboxKeys.sessionPrefix($0.name).lexicographicallyPrecedes(
                    InboxKeys.sessionPrefix($1.name))
            }
            let fitting = queues.prefix { queue in
                room -= queue.byteCount
                return room >= 0
            }
            // The next page begins with this bucket. One that exceeds a whole page is cut short.
            guard room >= 0 || page.queues.isEmpty else { return }
            page.queues += fitting
            for index in records {
                if page.next.mode != .routine { forgetRevision(of: index, output) }
                guard page.next.mode == .afterRecovery else { continue }
                cost += Int(sessions[index].pointee.subscriptionCount) * Self.auditedItemCost
                renewRoutes(of: index, output)
                forgetGroupMarks(of: index, output)
            }
            cost += records.count + queues.count * Self.auditedItemCost
            page.next.visited = bucket + 1
        }
    }

    private func auditedQueue(_ index: Int32) -> AuditPage.Queue? {
        let session = sessions[index]
        let isDeleted: Bool? =
            switch QueueRole(session.pointee.bytes.clientID) {
            // The subscription of an embedding program has no definition, and expires instead.
            case .sink, .tenantSink:
                session.pointee.kind == .stored && session.pointee.expirySeconds == .max
                    ? false : nil
            case .stream: session.pointee.extras?.stream?.isDeleted
            case .group: session.pointee.declaration == nil ? nil : false
            case .client, .delayed, .apiPublisher: nil
            }
        return isDeleted.map { AuditPage.Queue(name: name(index), isDeleted: $0) }
    }

    private func forgetRevision(of index: Int32, _ output: MachineOutput) {
        forgetStreamGeneration(of: index, output)
        forgetDeclarationRevision(of: index, output)
    }
}

extension AuditPage.Queue {
    /// Its size in a page: two names with their lengths, and a flag.
    fileprivate var byteCount: Int { name.tenant.count + name.clientID.count + 5 }
}
