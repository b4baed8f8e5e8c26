import Policy

/// The tenant settings that decide who pays for a slow subscriber in a simulation.
enum SlowConsumerRule: CaseIterable, Sendable {
    /// No subscriber may lose an acknowledged message.
    case backpressure
    /// The same, under the `isolate` policy.
    case allEssential
    /// The slow subscribers have no budget, and only they may lose messages. The others are
    /// essential by their client IDs and groups.
    case isolated
    /// Like `isolated`, but a name could also be that of a user, which a range must be asked for.
    case isolatedByUser

    var isolatesSlowSubscribers: Bool { self == .isolated || self == .isolatedByUser }

    var settings: [String: String] {
        let names = ["subscriber-*", "crowd-*", "heir"]
        let essential: [String]
        switch self {
        case .backpressure: return ["SlowConsumerPolicy": "backpressure"]
        case .allEssential: essential = ["*"]
        case .isolated: essential = names.map { "client:" + $0 } + ["group:*"]
        case .isolatedByUser: essential = names + ["group:*"]
        }
        return [
            "SlowConsumerBudgetSeconds": "0",
            "EssentialSubscribers": essential.joined(separator: ","),
        ]
    }
}
