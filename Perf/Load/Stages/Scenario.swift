/// The contents of a scenario file, with its stages in the order in which they run.
package struct Scenario: Sendable {
    package var name = ""
    package var groups: [ClientGroup] = []
    package var stages: [Stage] = []
    package var thresholds: [Threshold] = []
    /// How long the end of the run waits without progress for outstanding messages.
    package var drain = Duration.seconds(10)
    /// A file with the broker's process IDs, which is read again every second.
    package var pidFile: String?
    package var keepsSessions = false
    /// Whether all stages run, even if the scenario can no longer pass.
    package var keepsGoing = false

    package init() {}
}

/// Something that a stage makes clients do. The raw value is the field of the stage.
package enum ClientAction: String, CaseIterable, Sendable {
    case connect, register, disconnect, drop, reconnect, stall, resume, silence, broadcast
    /// Deletes the persistent session.
    case forget

    var opens: Bool { self == .connect || self == .register || self == .forget }

    /// What undoes it.
    package var opposite: ClientAction? {
        switch self {
        case .disconnect, .drop, .silence: .connect
        case .stall: .resume
        case .connect: .disconnect
        case .register, .reconnect, .resume, .broadcast, .forget: nil
        }
    }
}

/// One step of a scenario. All its actions begin together.
package struct Stage: Sendable {
    package var name = ""
    package var actions: [(action: ClientAction, group: Int)] = []
    /// The share of each group that the actions apply to.
    package var percent = 100.0
    package var connectsPerSecond: Double?
    /// When the actions are undone, even if other stages have begun.
    package var undoAfter: Duration?
    /// Messages per second by group: from the start of the stage, and at its end.
    package var rates: [Int: Double] = [:]
    package var ramps: [Int: Double] = [:]
    package var command: String?
    /// If nil, the stage lasts until its clients are ready and its command has ended.
    package var duration: Duration?

    package init() {}
}
