/// The intervals and bounds of the `isolate` policy.
package enum IsolationLimits {
    /// The time in which a subscriber may use its budget, and for which it has none afterwards.
    package static let window = Duration.seconds(300)
    /// How long one finding of harm isolates a subscriber that has no budget.
    static let isolationSpan = Duration.seconds(3)
    /// All slow subscribers of a tenant together have this many budgets.
    static let commonBudgets = 2
    /// The least time between two probes of a plan outside the reviews.
    static let promptProbeSpacing = Duration.milliseconds(20)
    /// The interval at which delays are judged and charged.
    static let reviewInterval = Duration.milliseconds(200)
    /// How long the finding that a subscriber keeps up is valid. It outlasts one late response.
    static let witnessValidity = Duration.milliseconds(500)
    /// A subscriber that has delayed a publisher does not count as keeping up for at least this
    /// long. Otherwise a lone backend that works in bursts would seem to delay itself.
    static let delayerMemory = Duration.seconds(5)
    /// Per worker: the delaying subscribers, and the denied topics, that are remembered that long.
    static let recentKeysMax = 262_144
    /// The latest topics of a plan that a probe names.
    static let topicsPerPlan = 8
    /// How long a plan is remembered after a delayed publisher has last used it.
    static let planMemory = Duration.seconds(15)
    /// Per worker and tenant: the delayed plans that are judged at a time. Others get their turn
    /// after `planTurn`.
    static let plansPerTenant = 64
    static let planTurn = Duration.seconds(2)
    /// Per delayed plan: the publishers whose other topics are observed, the plans of those topics,
    /// and the stored queues that are charged.
    static let publishersPerPlan = 4_096
    static let otherPlansPerPlan = 8
    static let queuesPerPlan = 1_024
    /// Per review of a delayed plan: the stored queues that are queried, and the subscribers of one
    /// filter that are inspected.
    static let queueProbesPerReview = 32
    static let subscribersPerProbe = 1_024
    /// The filters of one worker that one message names.
    static let tokensPerMessage = 1_024
    /// A stored queue keeps up while it holds no more than this, and no more than an eighth of its
    /// limits.
    static let keepingUpMessages: UInt64 = 2_048
    static let keepingUpBytes: UInt64 = 4 << 20
    /// Per worker and tenant: the subscribers that have used some of their budget. A further
    /// subscriber has no budget.
    static let budgetsPerTenant = 65_536
    /// Per worker and tenant: the persistent sessions whose users are remembered, and the age at
    /// which such an entry is renewed.
    static let usersPerTenant = 65_536
    static let userRenewal = Duration.seconds(10)
}
