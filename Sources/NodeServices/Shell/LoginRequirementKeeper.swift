import Base
import NodeAPI
import NodeSetup
import Policy

/// Stores a node's `LoginRequirement` in its cluster, and saves the cluster's in the data
/// directory. Its thread sleeps until the replicated configuration changes, unless it must retry.
package final class LoginRequirementKeeper: Sendable {
    private enum Attempt {
        case retryIfAbsent
        /// The cluster's version does not permit the record.
        case awaitsUpgrade
    }

    /// A new cluster chooses its version within moments, but an upgrade may take days.
    private static let shortPause = Duration.milliseconds(50)
    private static let longPause = Duration.seconds(1)
    private static let settlePause = Duration.milliseconds(2)
    private static let requestTime = Duration.seconds(5)
    /// The longest time that a start or a reload waits for the cluster to store the requirement.
    private static let settleTime = Duration.seconds(2)

    private static let requestedRoundCell = 0
    private static let completedRoundCell = 1

    private let requirement: LoginRequirement
    private let gateway: AdminGateway
    private let log: @Sendable (EventLevel, String) -> Void
    /// Signalled for new work, and for the response to a request.
    private let wakeup, responses: any Wakeup
    private let stopped = Cancellation()
    private let rounds = AtomicCells(count: 2)

    package init(
        _ requirement: LoginRequirement, _ gateway: AdminGateway,
        log: @escaping @Sendable (EventLevel, String) -> Void
    ) {
        self.requirement = requirement
        self.gateway = gateway
        self.log = log
        wakeup = gateway.runtime.makeWakeup()
        responses = gateway.runtime.makeWakeup()
    }

    /// Calls `onRequired` on its thread whenever the node learns that the cluster requires logins.
    /// The data directory is open by then. Returns false if there is no thread.
    package func start(onRequired: @escaping @Sendable () -> Void) -> Bool {
        gateway.runtime.start(name: "apus-logins") { self.run(onRequired) }
    }

    package func stop() {
        stopped.cancel()
        responses.signal()
        wakeup.signal()
    }

    /// Blocks until the requirement is stored and saved, or cannot be stored yet.
    package func settle() {
        guard requirement.isInForce else { return }
        let round = rounds.add(Self.requestedRoundCell, 1) + 1
        wakeup.signal()
        let deadline = gateway.runtime.now + Self.settleTime
        while rounds.acquire(Self.completedRoundCell) < round, gateway.runtime.now < deadline {
            gateway.runtime.wait(for: Self.settlePause)
        }
    }

    private func run(_ onRequired: () -> Void) {
        let store = gateway.configuration
        var (wasRequired, wasSaved) = (false, true)
        var watched: UInt64?
        while !stopped.isCancelled {
            let (seen, round) = (wakeup.count, rounds.acquire(Self.requestedRoundCell))
            let awaitsUpgrade = requirement.needsStoring && propose() == .awaitsUpgrade
            let (isCurrent, stored) = (store.isCurrent, store.snapshot)
            if stored.requiresLogins, !wasRequired { onRequired() }
            wasRequired = stored.requiresLogins
            wasSaved = save(logsFailure: wasSaved)
            let isStored = stored.requiresLogins || !requirement.isInForce(with: stored)
            if isStored || awaitsUpgrade { rounds.publish(Self.completedRoundCell, round) }
            if watched != stored.revision,
                store.wait(for: stored.revision + 1, { [wakeup] in wakeup.signal() })
            {
                watched = stored.revision
            }
            let isDone = isCurrent && isStored && wasSaved && watched == stored.revision
            let isUrgent = isCurrent && !isStored && !awaitsUpgrade
            let retryAt = gateway.runtime.now + (isUrgent ? Self.shortPause : Self.longPause)
            wakeup.wait(after: seen, until: isDone ? .distantFuture : retryAt)
        }
    }

    private func propose() -> Attempt {
        let version = AtomicCells(count: 1)
        wait { done in
            gateway.call({ $0.status($1) }) { (result: Result<ClusterStatus, AdminFailure>) in
                let active = (try? result.get())?.chosenVersion
                version.publish(0, UInt64(active?.rawValue ?? 0))
                done()
            }
        }
        let active = ClusterVersion(rawValue: UInt8(clamping: version.acquire(0)))
        guard active.storesLoginRequirement,
            let change = try? StoredChange.put(StoredLoginRequirement(), if: .absent)
        else { return active.rawValue == 0 ? .retryIfAbsent : .awaitsUpgrade }
        wait { done in gateway.ask(.changeConfiguration([change]), .any(0)) { _ in done() } }
        return .retryIfAbsent
    }

    /// Waits for a request, which returns its ticket and later calls `done`.
    private func wait(for request: (_ done: @escaping @Sendable () -> Void) -> UInt64?) {
        let response = Latch()
        let ticket = request { [responses] in
            response.open()
            responses.signal()
        }
        let deadline = gateway.runtime.now + Self.requestTime
        while gateway.runtime.now < deadline, !stopped.isCancelled {
            let seen = responses.count
            if response.hasOpened { return }
            responses.wait(after: seen, until: deadline)
        }
        if let ticket { gateway.giveUp(ticket) }
    }

    private func save(logsFailure: Bool) -> Bool {
        do {
            try requirement.save()
            return true
        } catch {
            if logsFailure { log(.error, "cannot save whether logins are required: \(error)") }
            return false
        }
    }
}
