import Base
import KV
import MQTT
import NodeAPI

private let tenant = WorkloadKind.wills.tenant

/// A client with a will, whose connections close in every possible way. Checks that each will is
/// published once or never, as required, and that the session lasts for its expiry interval.
///
/// Its wills are recorded in the `Journal`, so their subscribers are checked as for any other
/// message.
final class WillClient {
    /// Whether a will must be published.
    private enum WillExpectation {
        case comes
        case never
        /// Either outcome is allowed: the connection got no CONNACK, a node crashed at about that
        /// time, or the will may have been postponed.
        case open
    }

    private enum Ending: Equatable {
        case leaves
        case leavesWill
        case breaks
        /// A new connection takes over while this one is still open.
        case isTakenOver
        /// An administrator terminates the connection and its session.
        case isEnded(publishesWill: Bool)
    }

    /// One connection attempt.
    private struct ConnectionAttempt {
        var payload: String
        /// The delay until the will is published unless the session is resumed, in milliseconds.
        var delay: UInt64
        let beganAt: UInt64
        var isConfirmed = false
        var ending: Ending?
        var endedAt: UInt64 = 0
        var expectation = WillExpectation.open
        /// Nil once the server has closed the connection.
        var link: Rig.Link?
        /// Whether its node was stopping, or saw the majority stop, while the connection was open.
        var sawMajorityStop = false
        /// Set if its node was closing its clients for an outage when the connection ended.
        var outage: (worker: Int, restartCount: Int)?
    }

    static let topic = "last-will"
    private static let retryInterval: UInt64 = 50
    /// How long the server may take to detect a closed connection or an expiry if no node crashes,
    /// in milliseconds.
    private static let slack: UInt64 = 700
    /// How long before and after a node crash outcomes are uncertain, in milliseconds.
    private static let deathSpan: UInt64 = 6_000
    /// The timeout of an admin request, in milliseconds.
    private static let patience: UInt64 = 4_000
    /// How long a request may wait in the broker before it is proposed, in milliseconds.
    private static let requestSpan = UInt64(RangeLimits.unproposedTimeMax.nanoseconds / 1_000_000)

    let client: RigClient
    private let rig: Rig
    private let admin: RigAdminClient
    private let expirySeconds: UInt32
    private var attempts: [ConnectionAttempt] = []
    /// The index of the last connection that got a CONNACK and has since closed.
    private var former: Int?
    private var openAttempts: [Int] = []
    private var cleanStart = false
    private var comesBackAt: UInt64 = 0
    private var deaths: [UInt64] = []
    /// The pending admin request.
    private var request: (ticket: UInt64, worker: Int, askedAt: UInt64)?
    /// Until this time, an admin request that timed out may still take effect.
    private var mayEndUntil: UInt64 = 0
    /// Whether the last admin request succeeded.
    private var isAgreed = false

    init(_ rig: Rig, _ admin: RigAdminClient, _ name: String, expirySeconds: UInt32) {
        self.rig = rig
        self.admin = admin
        self.expirySeconds = expirySeconds
        client = RigClient(rig, in: tenant, name)
    }

    var isSettled: Bool { client.isConnected && attempts.last?.isConfirmed == true }

    var isStored: Bool { expirySeconds > 0 }

    private var now: UInt64 { rig.wallTime.milliseconds }

    func recordDeath() { deaths.append(now) }

    private func isDisturbed(since start: UInt64) -> Bool {
        start < mayEndUntil || deaths.contains { $0 + Self.deathSpan >= start }
    }

    /// Call this after each step, before a node is killed.
    func recordMajorityStop() {
        openAttempts.removeAll { attempts[$0].link == nil }
        for index in openAttempts {
            guard let link = attempts[index].link else { continue }
            let host = rig.rigWorkers[link.worker].worker.host
            let view = host.clusterView
            if rig.rigWorkers[link.worker].worker.isDraining
                || !view.stopping.isEmpty
                    && (host.map[.system] + host.map[.inbox]).contains(where: view.isLosingQuorum)
            {
                attempts[index].sawMajorityStop = true
            }
            guard !rig.isOpen(link) else { continue }
            attempts[index].link = nil
            if view.service == .closing {
                attempts[index].outage = (link.worker, rig.restartCount(of: link.worker))
            }
        }
    }

    /// A stop that ends the majority postpones a will, and the next connection cancels it. The
    /// node's view counts only if a node did exit at about that time.
    private func mayBePostponed(_ attempt: ConnectionAttempt) -> Bool {
        attempt.sawMajorityStop
            && deaths.contains { abs($0.distance(to: attempt.endedAt)) <= Self.deathSpan }
    }

    // MARK: Acting

    func act(
        _ step: Int, isQuiet: Bool, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        client.receive()
        if request != nil, !isAnswered() { return }
        if client.isConnected, attempts.last?.isConfirmed == false { confirm(&journal) }
        if client.link == nil {
            if let last = attempts.indices.last, attempts[last].isConfirmed,
                attempts[last].ending == nil
            {
                // The server closed the connection, because its node is shutting down or was
                // fenced.
                end(.breaks)
            }
            guard isQuiet || now >= comesBackAt, now >= began + Self.retryInterval else { return }
            connect(step, &random, &journal)
        } else if !isQuiet, isSettled, attempts.last?.ending == nil, random.below(1_000) < 15 {
            leave(step, &random, &journal)
        }
    }

    private func connect(
        _ step: Int, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        let payload = "\(client.clientID) \(attempts.count) 0"
        let delay = UInt32(random.below(3))
        attempts.append(
            ConnectionAttempt(
                payload: payload, delay: UInt64(min(delay, expirySeconds)) * 1_000, beganAt: now))
        journal.recordSent(payload, topic: Self.topic, qos: .exactlyOnce, step: step, connection: 1)
        var will = WillMessage(
            topic: Array(Self.topic.utf8), payload: Array(payload.utf8), qos: .exactlyOnce,
            retain: false)
        will.delayInterval = delay
        client.connect(
            to: random.below(rig.rigWorkers.count), cleanStart: cleanStart,
            expirySeconds: expirySeconds
        ) { $0.will = will }
        attempts[attempts.count - 1].link = client.link
        openAttempts.append(attempts.count - 1)
    }

    private func leave(_ step: Int, _ random: inout SeededRandom, _ journal: inout Journal) {
        cleanStart = random.chance(percent: 20)
        // Reconnect either soon, or after the will delay and a short session expiry have passed.
        comesBackAt = now + (random.chance(percent: 25) ? 4_000 : UInt64(random.below(300)))
        switch random.below(5) {
        case 0:
            client.leave()
            end(.leaves)
        case 1:
            client.leave(.disconnectWithWillMessage)
            end(.leavesWill)
        case 2:
            client.cut()
            end(.breaks)
        case 3:
            let worker = random.below(rig.rigWorkers.count)
            guard rig.isServing(worker / rig.options.workers) else { return }
            let publishesWill = random.chance(percent: 50)
            let name = AdminSessionName(tenant: tenant, clientID: Array(client.clientID.utf8))
            let ticket = admin.post(to: worker) {
                $0.terminate(name, publishesWill: publishesWill, $1)
            }
            request = (ticket, worker, now)
            end(.isEnded(publishesWill: publishesWill))
        default:
            end(.isTakenOver)
            connect(step, &random, &journal)
        }
    }

    private func isAnswered() -> Bool {
        guard let request else { return true }
        let response = admin.respond(request.ticket, by: request.worker)
        guard response != nil || now >= request.askedAt + Self.patience else { return false }
        isAgreed = response == .done
        if response == nil { mayEndUntil = request.askedAt + Self.requestSpan }
        self.request = nil
        return true
    }

    private func end(_ ending: Ending) {
        let last = attempts.count - 1
        attempts[last].ending = ending
        attempts[last].endedAt = now
        former = last
    }

    // MARK: Checks

    /// Handles a CONNACK, which reveals what happened to the previous connection's will and
    /// session.
    private func confirm(_ journal: inout Journal) {
        let last = attempts.count - 1
        attempts[last].isConfirmed = true
        if let former {
            // Attempts in between that got no CONNACK may have attached to the session.
            let isKnown = former == last - 1 && !isDisturbed(since: attempts[former].endedAt)
            settle(former, isKnown: isKnown)
            checkSession(attempts[former], isKnown: isKnown, &journal)
        }
        former = nil
    }

    private func settle(_ index: Int, isKnown: Bool) {
        let attempt = attempts[index]
        let isDisturbed = isDisturbed(since: attempt.endedAt)
        if case .isEnded(let publishesWill) = attempt.ending {
            // A node crash may have published the will before the admin request took effect.
            let isNever = isAgreed && !isDisturbed
            attempts[index].expectation =
                publishesWill && isAgreed ? .comes : isNever ? .never : .open
        } else if attempt.ending == .leaves {
            attempts[index].expectation = isDisturbed ? .open : .never
        } else if attempt.endedAt < mayEndUntil {
            // An admin request for an earlier connection may have closed this one, without a will.
            attempts[index].expectation = .open
        } else if let outage = attempt.outage,
            rig.restartCount(of: outage.worker) == outage.restartCount,
            !rig.rigWorkers[outage.worker].worker.host.isOver
        {
            // The outage postpones the will, and the client is back before its node was fenced.
            attempts[index].expectation = .open
        } else if attempt.delay == 0 || cleanStart {
            // A clean start ends the session, whichever connection performed it.
            attempts[index].expectation = .comes
        } else if isKnown, now < attempt.endedAt + attempt.delay {
            attempts[index].expectation = .never
        } else if isKnown, began > attempt.endedAt + attempt.delay + Self.slack {
            attempts[index].expectation = .comes
        }
    }

    /// The time at which the newest connection attempt started.
    private var began: UInt64 { attempts.last?.beganAt ?? 0 }

    private func checkSession(_ attempt: ConnectionAttempt, isKnown: Bool, _ journal: inout Journal)
    {
        let isPresent = client.connack?.sessionPresent == true
        let passed = now - attempt.endedAt
        let span = UInt64(expirySeconds) * 1_000
        if case .isEnded = attempt.ending {
            if isAgreed, isKnown, isPresent {
                journal.fail("\(client.clientID) resumed a session that was terminated")
            }
        } else if cleanStart || !isStored {
            if isPresent { journal.fail("\(client.clientID) resumed a session that had ended") }
        } else if passed < span {
            // The cluster may have fenced the connection's node soon after the connection started.
            let mayBeOver = isDisturbed(since: attempt.beganAt) && now >= attempt.beganAt + span
            if !isPresent, !mayBeOver, attempt.endedAt >= mayEndUntil {
                journal.fail("\(client.clientID) lost its session after \(passed) ms")
            }
        } else if began > attempt.endedAt + span + Self.slack, isPresent, isKnown {
            journal.fail("\(client.clientID) had a session \(passed - span) ms after it expired")
        }
    }

    /// The final check. Records the wills that must have been published as acknowledged messages.
    func verify(received: Set<String>, _ journal: inout Journal) {
        for complaint in client.complaints { journal.fail(complaint) }
        // The last connection is still open.
        if let last = attempts.indices.last, attempts[last].ending == nil {
            attempts[last].expectation = .never
        }
        for (index, attempt) in attempts.enumerated()
        where attempt.expectation == .comes && mayBePostponed(attempt) {
            attempts[index].expectation = .open
        }
        for attempt in attempts {
            switch attempt.expectation {
            case .comes: journal.recordAcknowledged(attempt.payload)
            case .never where received.contains(attempt.payload):
                journal.fail(
                    "the will \(attempt.payload) was wrongly published, connection: "
                        + (attempt.ending.map { "\($0)" } ?? "still open"))
            case .never, .open: break
            }
        }
    }
}
