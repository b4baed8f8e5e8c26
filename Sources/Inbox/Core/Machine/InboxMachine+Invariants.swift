import Base

/// The self-check of a replica, for the simulator.
extension InboxMachine {
    /// Returns a sentence for each violated invariant, and changes nothing. The invariants hold
    /// between turns, on leaders and followers, and between the slices of a split.
    package func checkInvariants() -> [String] {
        var findings = Findings()
        var records: [Int32] = []
        sessions.forEach { records.append($0) }
        checkRecords(records, &findings)
        checkQueues(records, &findings)
        owners.checkInvariants(&findings)
        findings.expectCount(
            readBytes, is: reads.values.reduce(0) { $0 + $1.byteCount }, "bytes being read")
        return findings.sentences
    }

    private func checkRecords(_ records: [Int32], _ findings: inout Findings) {
        let attached = records.count { sessions[$0].pointee.isConnected }
        let subscriptions = records.reduce(0) { $0 + Int(sessions[$1].pointee.subscriptionCount) }
        let groups = records.filter { sessions[$0].pointee.kind == .group }
        findings.expectCount(sessions.count, is: records.count, "records")
        findings.expectCount(connections.count, is: attached, "attached connections")
        findings.expectCount(Int(subscriptionTotal), is: subscriptions, "subscriptions")
        findings.expect(
            groupRecords == Set(groups), "The index of groups differs from the records.")
        let backlogged = records.filter {
            sessions[$0].pointee.role.livesWithTenant && backlog($0).messages > 0
        }
        findings.expect(
            tenantQueues.candidates.isSuperset(of: backlogged),
            "A tenant's queue has messages, and its sink cannot list it.")
        for index in groups { sessions[index].pointee.leases?.checkInvariants(&findings) }
    }

    private func checkQueues(_ records: [Int32], _ findings: inout Findings) {
        var messages = 0
        var bytes = 0
        for index in records {
            if let queue = sessions[index].pointee.queue {
                queue.checkInvariants(&findings)
                messages += Int(queue.messages)
                bytes += Int(queue.bytes)
            } else if let queue = packed[sessions[index]] {
                messages += Int(queue.messages)
                bytes += Int(queue.bytes)
            }
        }
        // A read can keep the queue of a removed record alive, and the totals include that queue.
        guard reads.isEmpty, waitingPumps.isEmpty, !packed.hasCandidates else { return }
        findings.expectCount(Int(queueTotals.messages), is: messages, "queued messages")
        findings.expectCount(Int(queueTotals.bytes), is: bytes, "queued bytes")
    }
}
