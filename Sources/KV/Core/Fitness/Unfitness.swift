/// Why a node should lead no range. A node decides that itself (`Fitness`), and tells its peers in
/// each heartbeat. An unfit node still votes, and stores unless its disk is full.
package struct Unfitness: Equatable, Sendable {
    /// Of several reasons, the one with the lowest number is reported.
    package enum Reason: UInt8, Sendable, CaseIterable {
        /// The heartbeat gives no reason, or one that this release does not know.
        case unknown = 1
        case stopping, excluded, hungDisk, unreachablePeer, fullDisk, slowDisk, drained, crashLoop
        case stuckLoop

        /// Whether a node could lead in spite of this, if no node is fit.
        var allowsLeading: Bool {
            switch self {
            case .stopping, .excluded, .hungDisk, .stuckLoop: false
            case .unknown, .unreachablePeer, .fullDisk, .slowDisk, .drained, .crashLoop: true
            }
        }

        /// Whether the node stays unfit for a `HoldOff` after the cause has ended.
        var isDiskFault: Bool {
            switch self {
            case .hungDisk, .fullDisk, .slowDisk: true
            case .unknown, .stopping, .excluded, .unreachablePeer, .drained, .crashLoop,
                .stuckLoop:
                false
            }
        }

        /// For the log.
        package var text: String {
            switch self {
            case .unknown: "it has not said why"
            case .stopping: "it is stopping"
            case .excluded: "one of its links is broken"
            case .hungDisk: "its disk has stalled"
            case .unreachablePeer: "a running node does not respond to it"
            case .fullDisk: "its free disk space fell below limits.diskReserve"
            case .slowDisk: "its disk was far slower than those of the other nodes"
            case .stuckLoop: "one of its loops is stuck"
            case .drained: "an operator has drained it"
            case .crashLoop:
                "it has restarted repeatedly, after crashes or after being unresponsive"
            }
        }
    }

    private static let recoveringBit: UInt8 = 0x40

    package let reason: Reason
    /// The cause has ended, and the node waits for the end of its `HoldOff`.
    package let isRecovering: Bool

    package init(_ reason: Reason, isRecovering: Bool = false) {
        self.reason = reason
        self.isRecovering = isRecovering
    }

    /// Code 0 means fit. The highest bit is not used.
    init?(code: UInt8) {
        guard code != 0 else { return nil }
        reason = Reason(rawValue: code & ~Self.recoveringBit) ?? .unknown
        isRecovering = code & Self.recoveringBit != 0
    }

    var code: UInt8 { reason.rawValue | (isRecovering ? Self.recoveringBit : 0) }

    /// Whether the node could lead if no node is fit.
    var allowsLeading: Bool { isRecovering || reason.allowsLeading }
}
