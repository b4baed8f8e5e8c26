import Base
import KV
import Policy

/// What workers tell each other about delays under the `isolate` policy. Any of these may be lost:
/// the next review repeats it. A list is a count u16 and its values u64.
///
/// ```
///   1 probe     plan u32 | tokens | publisher u64 | topics | 1 if it needs acknowledgement
///   2 keepsUp   plan u32 | place u32 (all ones for none)
///   3 charge    tokens | has budget u8
///   4 balance   tenant bytes16 | subscriber u64 | used ms u32 | remaining ms u32 | isolated u8
///   5 confirm   plan u32 | place u32 | tenant bytes16 | subscriber u64 | topics
/// ```
enum IsolationMessage: Equatable, WireMessage {
    /// Asks whether a clean session with one of these filters keeps up.
    case probe(plan: UInt32, tokens: [UInt64], DelayedPlan.Sample)
    /// Asks whether a persistent session whose queue is short may read one of these topics.
    case confirm(plan: UInt32, place: UInt32, TenantName, subscriber: UInt64, topics: [UInt64])
    /// The response to both. There is none if no session keeps up.
    case keepsUp(plan: UInt32, place: UInt32?)
    /// The clean sessions with these filters that delay publishers have harmed another subscriber.
    case charge(tokens: [UInt64], hasBudget: Bool)
    /// To the first worker of each node, and from it to the node's other workers.
    case balance(TenantName, subscriber: UInt64, DelayBudgets.Balance)

    func send(to other: WorkerAddress, _ sendBuffer: SendBuffer) {
        sendBuffer.send(.isolation, to: other) {
            encode(into: &$0)
            if case .probe(_, _, let sample) = self, sample.needsAcknowledgement {
                $0.append(UInt8(1))
            }
        }
    }

    private enum Kind: UInt8, WireValue { case probe = 1, keepsUp, charge, balance, confirm }

    /// A list of tokens or of topic hashes.
    private struct Numbers: WireRecord {
        var all: [UInt64]

        static var blank: Self { Self(all: []) }
        mutating func code(_ wire: inout Wire) { wire.list(&all, .u16) }
    }

    func write(to wire: inout Wire) {
        func milliseconds(_ time: Duration) -> UInt32 {
            UInt32(clamping: time.nanoseconds / 1_000_000)
        }
        switch self {
        case .probe(let plan, let tokens, let sample):
            wire.put(Kind.probe, plan, Numbers(all: tokens))
            wire.put(sample.publisher, Numbers(all: sample.topics))
        case .confirm(let plan, let place, let tenant, let subscriber, let topics):
            wire.put(Kind.confirm, plan, place, tenant, subscriber, Numbers(all: topics))
        case .keepsUp(let plan, let place): wire.put(Kind.keepsUp, plan, place ?? UInt32.max)
        case .charge(let tokens, let hasBudget):
            wire.put(Kind.charge, Numbers(all: tokens), hasBudget)
        case .balance(let tenant, let subscriber, let balance):
            wire.put(Kind.balance, tenant, subscriber)
            wire.put(
                milliseconds(balance.used), milliseconds(balance.remaining), balance.isIsolated)
        }
    }

    static func read(from wire: inout Wire) -> Self {
        func numbers() -> [UInt64] { Numbers.read(from: &wire).all }
        func duration() -> Duration { .milliseconds(wire.read() as UInt32) }
        switch wire.read() as Kind {
        case .probe:
            return .probe(
                plan: wire.read(), tokens: numbers(),
                .init(
                    publisher: wire.read(), topics: numbers(),
                    needsAcknowledgement: wire.continues()))
        case .confirm:
            return .confirm(
                plan: wire.read(), place: wire.read(), wire.read(), subscriber: wire.read(),
                topics: numbers())
        case .keepsUp:
            let (plan, place): (UInt32, UInt32) = (wire.read(), wire.read())
            return .keepsUp(plan: plan, place: place == .max ? nil : place)
        case .charge: return .charge(tokens: numbers(), hasBudget: wire.read())
        case .balance:
            let (tenant, subscriber): (TenantName, UInt64) = (wire.read(), wire.read())
            let (used, remaining) = (duration(), duration())
            let balance = DelayBudgets.Balance(
                used: used, isIsolated: wire.lenientFlag(), remaining: remaining)
            return .balance(tenant, subscriber: subscriber, balance)
        }
    }
}
