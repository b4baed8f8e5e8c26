import Base

/// Opens the groups of a run one after the other, and deletes the sessions that they leave in the
/// broker.
struct Opening {
    let run: LoadRun
    let options: LoadOptions
    /// Whether a refused subscription ends the run, whose figures would be meaningless.
    private let needsSubscriptions: Bool

    init(_ run: LoadRun, _ options: LoadOptions, needsSubscriptions: Bool = true) {
        self.needsSubscriptions = needsSubscriptions
        self.run = run
        self.options = options
    }

    func openAll(_ observer: any RunObserver) throws {
        for group in run.plan.groups.indices {
            let plan = run.plan.groups[group]
            observer.began("opening \(plan.count) \(plan.name) clients")
            try open(group)
        }
    }

    /// Opens a group and waits until all of its clients are ready. `meanwhile` is called repeatedly
    /// during the wait.
    /// With `allowsRefusals`, clients whose login is refused are only counted.
    func open(
        _ group: Int, forgets: Bool = false, allowsRefusals: Bool = false,
        meanwhile: () -> Void = {}
    ) throws {
        let before = run.counters
        let count = UInt64(run.plan.groups[group].count)
        run.open(group, perSecond: options.connectsPerSecond, forgets: forgets)
        func isRefused() -> Bool {
            needsSubscriptions && run.counters.subscriptionsRefused > before.subscriptionsRefused
        }
        func tolerated(_ counters: LoadCounters) -> UInt64 {
            allowsRefusals && counters.loginsRefused > 0 ? counters.abandoned - before.abandoned : 0
        }
        run.wait(limit(group)) {
            meanwhile()
            let counters = run.counters
            return counters.opened + tolerated(counters) >= before.opened + count
                || counters.abandoned > before.abandoned + tolerated(counters) || isRefused()
                || allowsRefusals && Interruption.hasOccurred
        }
        if isRefused() {
            let reasons = run.failures.map(\.text).joined(separator: "; ")
            throw ScenarioError(
                "the broker refused a subscription (\(reasons)); check the user's access rules "
                    + "and quotas, or choose other topics with --prefix")
        }
        let opened = run.counters.opened - before.opened
        guard
            opened + tolerated(run.counters) >= count || allowsRefusals && Interruption.hasOccurred
        else {
            let reason = run.failures.first?.text ?? "timed out"
            throw ScenarioError(
                "only \(opened) of \(count) \(run.plan.groups[group].name) clients became "
                    + "ready: \(reason)")
        }
    }

    /// Closes a group's connections and waits until they are closed.
    func close(_ group: Int, isAbrupt: Bool = false) {
        let before = run.counters.ready
        run.close(group, isAbrupt: isAbrupt)
        let count = UInt64(run.plan.groups[group].count)
        run.wait(.seconds(10)) { run.counters.ready + min(count, before) <= before }
    }

    /// Deletes a group's persistent sessions by reconnecting with a clean start and disconnecting.
    /// Returns a warning if that failed for some; the measurement is not affected.
    func forget(_ group: Int) -> String? {
        close(group)
        guard !options.keepsSessions else { return nil }
        do {
            try open(group, forgets: true)
        } catch {
            return "persistent sessions may be left in the broker: \(error)"
        }
        close(group)
        return nil
    }

    private func limit(_ group: Int) -> Duration {
        let count = Double(run.plan.groups[group].count)
        let paced = options.connectsPerSecond > 0 ? count / options.connectsPerSecond : 0
        return .seconds(60 + Int(paced + count / 500))
    }
}
