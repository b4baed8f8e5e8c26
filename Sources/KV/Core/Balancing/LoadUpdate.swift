import Base

/// What balancers tell each other (`loadUpdate`, `loadRelay`). Layout: Sources/FORMATS.md,
/// balancer.
///
/// ```
///   any loop --loadUpdate--> first worker --loadUpdate--> first worker of each other node
///                                 |                            |
///                                 +--loadRelay--> its loops    +--loadRelay--> its loops
/// ```
/// A first worker merges what arrives within a short time into one message. Bounded by
/// `BalancerLimits.loopsMax`, `decisionsMax` and `holdsMax`.
package struct LoadUpdate: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    /// An operator has asked for this node to lead this range.
    package struct Hold: Equatable, Sendable, WireRecord {
        package var range: RangeID
        package var node: NodeID

        package init(range: RangeID, node: NodeID) {
            self.range = range
            self.node = node
        }

        package static var blank: Self { Self(range: .blank, node: NodeID(0)) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&range)
            wire.field(&node)
        }
    }

    package var reports: [LoopReport]
    package var decisions: [BalancerDecision]
    package var holds: [Hold]

    package init(reports: [LoopReport] = [], decisions: [BalancerDecision] = [], holds: [Hold] = [])
    {
        self.reports = reports
        self.decisions = decisions
        self.holds = holds
    }

    var isEmpty: Bool { reports.isEmpty && decisions.isEmpty && holds.isEmpty }

    /// The update without the replicas that are not leaders, for other nodes.
    var withLeadersOnly: LoadUpdate {
        var update = self
        for index in reports.indices { update.reports[index].replicas.removeAll { !$0.isLeader } }
        return update
    }

    /// Adds a later update. A loop's later report replaces its earlier one.
    mutating func merge(_ later: LoadUpdate) {
        let replaced = Set(later.reports.map(\.loop))
        reports = (reports.filter { !replaced.contains($0.loop) } + later.reports)
            .suffix(BalancerLimits.loopsMax)
        decisions = (decisions + later.decisions).suffix(BalancerLimits.decisionsMax)
        holds = (holds + later.holds).suffix(BalancerLimits.holdsMax)
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.list(&reports, .u16, atMost: BalancerLimits.loopsMax)
        wire.list(&decisions, .u16, atMost: BalancerLimits.decisionsMax)
        wire.list(&holds, .u16, atMost: BalancerLimits.holdsMax)
    }
}

extension Wire {
    /// A load or a size. It is bounded, so that the balancer's sums cannot overflow.
    mutating func amount(_ amount: inout Int) {
        field(&amount)
        clamp(&amount, to: 0...BalancerLimits.amountMax)
    }

    /// A text of which only the start is sent.
    mutating func shortText(_ text: inout String) {
        var bytes = Array(text.utf8.prefix(BalancerLimits.textBytesMax))
        bytes16(&bytes)
        text = String(decoding: bytes, as: UTF8.self)
    }
}
