import Base
import Inbox
import KV

/// The self-checks that the simulator runs between turns. They change nothing.
extension Worker {
    /// Returns a sentence for each violated invariant of this worker and its inbox replicas.
    package func checkInvariants() -> [String] {
        var findings = Findings()
        checkSessions(&findings)
        checkPauses(&findings)
        deliverer.checkInvariants(&findings)
        router.checkInvariants(&findings)
        var sentences = findings.sentences
        host.forEachMachine { range, machine in
            guard let inbox = machine as AnyObject as? InboxMachine else { return }
            sentences += inbox.checkInvariants().map { "Inbox range \(range.id.number): \($0)" }
        }
        return sentences
    }

    /// Returns a sentence for each kind of state that clients have left behind. The result must
    /// become empty once all MQTT clients have left, and the cluster is healthy and quiet.
    package func leftovers() -> [String] {
        var findings = Findings()
        findings.expectNone(services.sessions.count, "connections")
        deliverer.findLeftovers(&findings)
        router.findLeftovers(&findings)
        connectionHandler.findLeftovers(&findings)
        for owner in pauseOwners {
            findings.expectNone(owner.waiting.count, "connections that wait for \(owner.resource)")
        }
        services.subscribing.findLeftovers(of: "subscription changes", &findings)
        services.largePackets.findLeftovers(&findings)
        services.attachments.findLeftovers(&findings)
        for pool in [LargeMemory.Pool.uploads, .deliveries, .arrivals, .forwards] {
            findings.expectNone(services.nodeLoad.large.byteCount(of: pool), "bytes of \(pool)")
        }
        services.storageReads.findLeftovers(&findings)
        services.output.memory.findLeftovers(&findings)
        services.tenants.findLeftovers(&findings)
        return findings.sentences
    }

    private func checkSessions(_ findings: inout Findings) {
        services.sessions.checkInvariants(&findings)
        let live = services.sessions.all.filter { $0.pointee.phase == .live }
        findings.expectCount(
            Int(truncatingIfNeeded: services.metrics[.sessionsLive]), is: live.count,
            "live sessions")
        findings.expectCount(
            Int(truncatingIfNeeded: services.metrics[.storedSessionsAttached]),
            is: live.count { $0.pointee.windows.isStored }, "live persistent sessions")
        findings.expect(services.input.reading == nil, "A connection is being read between turns.")
    }

    // MARK: Pauses

    private func checkPauses(_ findings: inout Findings) {
        let paused = services.sessions.all.filter {
            $0.pointee.phase != .closing && $0.pointee.pause.isPaused
        }
        guard !paused.isEmpty else { return }
        for owner in pauseOwners {
            let resuming =
                owner.reason.isSubset(of: .endsWithTurn) ? services.input.pausedForTurn : []
            for session in paused where session.pointee.pause.isFor(owner.reason) {
                let client = session.pointee.eventID
                findings.expect(
                    owner.waiting.contains(session.ref) || resuming.contains(session.ref),
                    "Client '\(client)' is paused for \(owner.resource), but is not in that list.")
            }
        }
        for session in paused where session.pointee.pause.isFor(.publishWindow) {
            findings.expect(
                session.pointee.windows.inbound.waitingCount > 0,
                "Client '\(session.pointee.eventID)' is paused at its window, which is empty.")
        }
    }

    /// The pause reasons whose owners keep a list, each with the connections in that list.
    private var pauseOwners: [PauseOwner] {
        [
            PauseOwner(.memoryPressure, "memory", services.overload.slowed.all),
            PauseOwner(.turnShare, "the next turn", services.input.pausedForTurn),
            PauseOwner(.routeLookups, "route lookups", services.input.pausedForRoutes),
            PauseOwner(.mailBacklog, "a backlog of mail", services.input.mail.pausedConnections),
        ] + router.pauseOwners + connectionHandler.pauseOwners
    }
}
