/// A fault of the product that the simulator finds, and that is not fixed yet.
///
/// Each has a scenario of its name in `Tests/Simulation/Scenarios`, which must fail. The draw
/// avoids only the combination that causes it.
package enum KnownIssue: CaseIterable, Sendable {
    case outageAgeDropsAfterOutage, removingStreamLosesMessages,
        ackTimeoutEndsGroup
    case replayLosesWithoutGap, falseGapAfterClockStep
    case outageAgeDropsBehindRefusal, addingStreamReorders

    func avoid(in scenario: inout SimulatedScenario) {
        switch self {
        case .outageAgeDropsAfterOutage:
            if scenario.has(.destinationOutage) { scenario[.outageMaxAgeSeconds] = 0 }

        case .outageAgeDropsBehindRefusal:
            if scenario.has(.poisonPercent) { scenario[.outageMaxAgeSeconds] = 0 }
        case .addingStreamReorders:
            if scenario.has(.addSinkStream) {
                scenario[.allowsSinkReordering] = 1
            }
        case .ackTimeoutEndsGroup:
            if scenario.has(.groupEndsWithMembers) { scenario[.ackTimeoutSeconds] = 0 }
        case .replayLosesWithoutGap:
            if scenario.has(.dropsOldest), scenario.has(.queueLength) {
                scenario[.readersGetNews] = 0
            }
        case .falseGapAfterClockStep: if scenario.has(.clockJump) { scenario[.keepSeconds] = 0 }
        case .removingStreamLosesMessages:
            if scenario.has(.removeSinkStream) { scenario[.drainsBeforeRemoval] = 1 }
        }
    }
}
