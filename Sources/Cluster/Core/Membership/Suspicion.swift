import Base

/// The timer within which a suspect can refute a suspicion (Lifeguard's dynamic suspicion timeout).
///
/// ```
///   longest |\
///           |  \ _            each independent confirmation shortens the timeout,
///           |      ` - .      the first ones the most
///   shortest|            ` ----
///            0   1   2   3 confirmations
/// ```
/// A single accuser may itself be the faulty node, so an unconfirmed suspicion lasts longest.
package struct Suspicion: Equatable, Sendable {
    /// The number of confirmations, beyond the first accuser, at which the timeout reaches its
    /// minimum.
    package static let confirmationsMax = 3
    /// The progress from the longest to the shortest timeout after c confirmations, in thousandths:
    /// log(c + 1) / log(max + 1).
    private static let progress = [0, 500, 792, 1_000]

    package private(set) var since: Instant
    package private(set) var accusers: [NodeID]
    /// True once the suspect has been pinged directly again.
    package var hasAsked = false
    private let shortest: Duration
    private let longest: Duration

    /// `count` is the number of present members, including the suspect and this node.
    package init(
        by accuser: NodeID, at now: Instant, members count: Int, options: MembershipOptions
    ) {
        since = now
        accusers = [accuser]
        let scale = max(MemberScale.logarithm(count), 1_000)
        shortest = options.probeInterval * options.suspicionFactor * scale / 1_000
        // If too few other members exist to confirm the suspicion, do not wait for confirmations.
        let canBeConfirmed = count - 2 >= Self.confirmationsMax
        longest = canBeConfirmed ? shortest * options.suspicionSpread : shortest
    }

    /// When the suspect is declared dead.
    package var deadline: Instant {
        since + (longest - (longest - shortest) * Self.progress[accusers.count - 1] / 1_000)
    }

    /// When to ping the suspect directly again.
    package var askAt: Instant { since + shortest / 2 }

    /// Records a confirmation. Returns false if it is redundant and need not be rebroadcast.
    package mutating func confirm(by accuser: NodeID) -> Bool {
        guard accusers.count <= Self.confirmationsMax, !accusers.contains(accuser) else {
            return false
        }
        accusers.append(accuser)
        return true
    }

    /// Extends the deadline by a time during which this node was not running.
    package mutating func extend(by span: Duration) { since = since + span }
}
