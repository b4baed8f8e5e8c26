import MQTT

private let tenant = WorkloadKind.sessions.tenant

/// The members of one shared subscription. Some connect and disconnect. One steady member always
/// keeps its subscription, because its session is persistent or it is never disconnected.
final class SimulatedGroup {
    /// The steady member is the last one.
    let members: [SimulatedActor]
    private(set) var journal: GroupJournal

    init(_ rig: Rig, _ filter: String, members: Int, isSteadyStored: Bool) {
        let parts = filter.split(separator: "/", maxSplits: 2)
        let name = parts.count > 1 ? String(parts[1]) : filter
        journal = GroupJournal(filter: filter)
        self.members =
            (0..<members).map {
                SimulatedActor(
                    rig, in: tenant, "member-\(name)\($0)", .subscriber(filter), isStored: false)
            } + [
                SimulatedActor(
                    rig, in: tenant, "steady-\(name)", .subscriber(filter),
                    isStored: isSteadyStored,
                    isLeftAlone: !isSteadyStored)
            ]
    }

    /// The filter without the share prefix and the group name.
    private var innerFilter: String {
        journal.filter.split(separator: "/", maxSplits: 2).last.map(String.init) ?? ""
    }

    func note(_ step: Int) {
        guard let steady = members.last else { return }
        journal.note(members, steady: steady, step)
    }

    func verify(_ journal: inout Journal) {
        self.journal.checkLosses(journal.acknowledged(innerFilter), members, &journal)
        self.journal.checkRepeats(&journal)
    }
}
