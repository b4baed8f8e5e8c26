/// All scenarios of `apus-bench`. To add a module's scenarios, put them in a new file and list them
/// here.
enum ScenarioTable {
    static let all: [Scenario] =
        CodecScenarios.all + TopicScenarios.all + SessionScenarios.all + WorkerScenarios.all
        + BanScenarios.all + RaftScenarios.all + DistScenarios.all + RangeScenarios.all
        + PolicyScenarios.all
        + LoopScenarios.all + LinkScenarios.all + TLSScenarios.all

    static func named(prefix: String) -> [Scenario] { all.filter { $0.name.hasPrefix(prefix) } }
}
