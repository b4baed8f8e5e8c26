import Base
import Broker
import KV
import MQTT
import Policy

/// A client with a will, whose connections end in every way: each will comes once or never, and the
/// session lives as long as it was to.
///
/// Its wills are messages of the journal, so that whoever subscribes to them is judged as for all
/// others.
package final class WillClient {
    /// What must become of a will.
    private enum Fate {
        case comes
        case never
        /// Nobody can say: its connection was not confirmed, or a node died just then.
        case open
    }

    private enum Ending: Equatable {
        case leaves
        case leavesWill
        case breaks
        /// The next connection is there before this one has ended.
        case isTakenOver
        /// By an administrator, with the session.
        case isEnded(publishesWill: Bool)
    }

    /// One connection, or what was to be one.
    private struct Life {
        var payload: String
        /// Milliseconds until the will comes if nobody takes the session up.
        var delay: UInt64
        let beganAt: UInt64
        var isConfirmed = false
        var ending: Ending?
        var endedAt: UInt64 = 0
        var fate = Fate.open
    }

    package static let topic = "last-will"
    /// Milliseconds that a server may take to notice what is over, if no node dies.
    private static let slack: UInt64 = 700
    /// How long a death makes things uncertain, before and after.
    private static let deathSpan: UInt64 = 6_000
    /// Milliseconds until nobody waits for an answer any more.
    private static let patience: UInt64 = 4_000
    /// Milliseconds for which a request may wait for what it needs.
    private static let requestSpan = UInt64(RangeLimits.unproposedTimeMax.nanoseconds / 1_000_000)

    package let client: RigClient
    private let rig: Rig
    private let admin: RigAdminClient
    private let expirySeconds: UInt32
    private var lives: [Life] = []
    /// The last one that was confirmed, and has ended.
    private var former: Int?
    private var cleanStart = false
    private var comesBackAt: UInt64 = 0
    private var deaths: [UInt64] = []
    /// What the administrator has asked for, until it is answered.
    private var request: (ticket: UInt64, worker: Int, askedAt: UInt64)?
    /// Until then a request that nobody has answered may still be carried out.
    private var mayEndUntil: UInt64 = 0
    /// The administrator was told that it is done.
    private var isAgreed = false

    package init(_ rig: Rig, _ admin: RigAdminClient, _ name: String, expirySeconds: UInt32) {
        self.rig = rig
        self.admin = admin
        self.expirySeconds = expirySeconds
        client = RigClient(rig, name)
    }

    package var isSettled: Bool { client.isConnected && lives.last?.isConfirmed == true }

    package var isStored: Bool { expirySeconds > 0 }

    private var now: UInt64 { rig.wallTime.milliseconds }

    package func recordDeath() { deaths.append(now) }

    private func isDisturbed(since start: UInt64) -> Bool {
        start < mayEndUntil || deaths.contains { $0 + Self.deathSpan >= start }
    }

    // MARK: Acting

    package func act(
        _ step: Int, isQuiet: Bool, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        client.receive()
        if request != nil, !isAnswered() { return }
        if client.isConnected, lives.last?.isConfirmed == false { confirm(&journal) }
        if client.link == nil {
            if let last = lives.indices.last, lives[last].isConfirmed, lives[last].ending == nil {
                // The server has ended it: its node is about to die, or has lost its life.
                end(.breaks)
            }
            guard isQuiet || now >= comesBackAt else { return }
            connect(step, &random, &journal)
        } else if !isQuiet, isSettled, lives.last?.ending == nil, random.below(1_000) < 15 {
            leave(step, &random, &journal)
        }
    }

    private func connect(
        _ step: Int, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        let payload = "\(client.clientID) \(lives.count) 0"
        let delay = UInt32(random.below(3))
        lives.append(
            Life(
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
    }

    private func leave(_ step: Int, _ random: inout SeededRandom, _ journal: inout Journal) {
        cleanStart = random.chance(percent: 20)
        // At once, or when everything that was to end with it has ended.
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
            let name = AdminSessionName(tenant: .standard, clientID: Array(client.clientID.utf8))
            let ticket = admin.post(.terminate(name, publishesWill: publishesWill), to: worker)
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
        let last = lives.count - 1
        lives[last].ending = ending
        lives[last].endedAt = now
        former = last
    }

    // MARK: Judging

    /// A connection has been confirmed: now it is known what the one before it has left.
    private func confirm(_ journal: inout Journal) {
        let last = lives.count - 1
        lives[last].isConfirmed = true
        if let former {
            // Attempts in between may have had the session without our knowing.
            let isKnown = former == last - 1 && !isDisturbed(since: lives[former].endedAt)
            settle(former, isKnown: isKnown)
            judgeSession(lives[former], isKnown: isKnown, &journal)
        }
        former = nil
    }

    private func settle(_ index: Int, isKnown: Bool) {
        let life = lives[index]
        let isDisturbed = isDisturbed(since: life.endedAt)
        if case .isEnded(let publishesWill) = life.ending {
            // A node that died may have brought it before the administrator's word was heard.
            let isNever = isAgreed && !isDisturbed
            lives[index].fate = publishesWill && isAgreed ? .comes : isNever ? .never : .open
        } else if life.ending == .leaves {
            lives[index].fate = isDisturbed ? .open : .never
        } else if life.endedAt < mayEndUntil {
            // A request that was meant for an earlier connection may have ended it, without a will.
            lives[index].fate = .open
        } else if life.delay == 0 || cleanStart {
            // With a clean start the session ends, whichever connection that was.
            lives[index].fate = .comes
        } else if isKnown, now < life.endedAt + life.delay {
            lives[index].fate = .never
        } else if isKnown, began > life.endedAt + life.delay + Self.slack {
            lives[index].fate = .comes
        }
    }

    /// When the newest connection was asked for.
    private var began: UInt64 { lives.last?.beganAt ?? 0 }

    private func judgeSession(_ life: Life, isKnown: Bool, _ journal: inout Journal) {
        let isPresent = client.connack?.sessionPresent == true
        let passed = now - life.endedAt
        let span = UInt64(expirySeconds) * 1_000
        if case .isEnded = life.ending {
            if isAgreed, isKnown, isPresent {
                journal.fail("\(client.clientID) resumed a session that was terminated")
            }
        } else if cleanStart || !isStored {
            if isPresent { journal.fail("\(client.clientID) resumed a session that had ended") }
        } else if passed < span {
            // The others may have given the connection's node up soon after it began.
            let mayBeOver = isDisturbed(since: life.beganAt) && now >= life.beganAt + span
            if !isPresent, !mayBeOver, life.endedAt >= mayEndUntil {
                journal.fail("\(client.clientID) lost its session after \(passed) ms")
            }
        } else if began > life.endedAt + span + Self.slack, isPresent, isKnown {
            journal.fail("\(client.clientID) had a session \(passed - span) ms after it expired")
        }
    }

    /// Everything is over: wills that must have come are owed like acknowledged messages. Returns
    /// how many those are.
    package func verify(received: Set<String>, _ journal: inout Journal) -> Int {
        for complaint in client.complaints { journal.fail(complaint) }
        // It is still there.
        if let last = lives.indices.last, lives[last].ending == nil { lives[last].fate = .never }
        for life in lives {
            switch life.fate {
            case .comes: journal.recordAcknowledged(life.payload)
            case .never where received.contains(life.payload):
                journal.fail(
                    "the will \(life.payload) was wrongly published, connection: "
                        + (life.ending.map { "\($0)" } ?? "still open"))
            case .never, .open: break
            }
        }
        return lives.count { $0.fate == .comes }
    }
}
