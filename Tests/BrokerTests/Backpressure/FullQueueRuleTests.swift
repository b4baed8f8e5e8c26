import Broker
import Inbox
import Policy
import Testing

struct FullQueueRuleTests {
    private typealias Rule = FullQueueRule
    private typealias Row = (
        policies: [SlowConsumerPolicy], receivers: [Rule.Receiver], outcomes: [InsertOutcome],
        loss: Rule.Loss?, effect: Rule.Effect
    )

    private static let all = SlowConsumerPolicy.allCases
    private static let dropping: [SlowConsumerPolicy] = [.dropNewest, .dropOldest, .disconnect]
    private static let slowing: [SlowConsumerPolicy] = [.backpressure, .hold]
    private static let sessions: [Rule.Receiver] = [.standard, .isolated, .essential]
    private static let full: [InsertOutcome] = [.droppedFullMessages, .droppedFullBytes]
    private static let others: [InsertOutcome] = [
        .stored, .duplicate, .storedDroppingOldest, .noSession, .qos0NotQueued, .expired, .denied,
        .filtered, .qos0Offline,
    ]
    private static let rows: [Row] = [
        (all, Rule.Receiver.allCases, others, nil, .none),
        (all, [.isolated], [.storedCongested], nil, .none),
        (all, [.standard, .essential, .sink, .returnToGroup], [.storedCongested], nil, .delay),
        (all, [.sink], [.rejected], .queueFull, .essentialMiss),
        (all, sessions + [.returnToGroup], [.rejected], nil, .refuse),
        (all, [.returnToGroup], full + [.droppedOverBudget], nil, .retry),
        (all, [.sink], full, .queueFull, .none),
        (all, [.sink], [.droppedOverBudget], .overBudget, .none),
        (dropping, sessions, full, .queueFull, .none),
        (slowing, sessions, full, .queueFull, .fail),
        (dropping + slowing, sessions, [.droppedOverBudget], .overBudget, .fail),
        ([.isolate], sessions, full, .queueFull, .miss),
        ([.isolate], sessions, [.droppedOverBudget], .overBudget, .miss),
        (all, [.returnToGroup], [.droppedAbandoned], nil, .retry),
        (all, [.sink], [.droppedAbandoned], .queueFull, .none),
        (dropping, sessions, [.droppedAbandoned], .queueFull, .none),
        (
            [.isolate, .backpressure], [.standard, .isolated], [.droppedAbandoned], .queueFull,
            .none
        ),
        ([.isolate], [.essential], [.droppedAbandoned], .queueFull, .miss),
        ([.backpressure], [.essential], [.droppedAbandoned], .queueFull, .fail),
        ([.hold], sessions, [.droppedAbandoned], .queueFull, .fail),
    ]

    @Test("every policy, receiver and outcome has one row, and the rule follows it", arguments: all)
    func table(policy: SlowConsumerPolicy) throws {
        for receiver in Rule.Receiver.allCases {
            for outcome in InsertOutcome.allCases {
                let rows = Self.rows.filter {
                    $0.policies.contains(policy) && $0.receivers.contains(receiver)
                        && $0.outcomes.contains(outcome)
                }
                try #require(rows.count == 1, "\(receiver), \(outcome)")
                let fate = Rule.decide(policy, receiver, outcome)
                #expect(fate.loss == rows[0].loss, "\(receiver), \(outcome)")
                #expect(fate.effect == rows[0].effect, "\(receiver), \(outcome)")
            }
        }
    }

    @Test("publishers are held for essential queues and sinks, and under `hold` for all")
    func holding() {
        for policy in Self.all {
            let held = Rule.Receiver.allCases.filter { Rule.holds(policy, $0) }
            #expect(held == (policy == .hold ? Rule.Receiver.allCases : [.essential, .sink]))
        }
    }
}
