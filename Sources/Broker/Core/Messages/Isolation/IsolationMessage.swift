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
enum IsolationMessage: Equatable {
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

    /// Sends nothing to another node while that could run a release that does not know the message.
    func send(from own: WorkerAddress, to other: WorkerAddress, _ sendBuffer: SendBuffer) {
        guard other.node == own.node || sendBuffer.versions.active.exchangesIsolation else {
            return
        }
        let isCurrent =
            other.node == own.node || sendBuffer.versions.active.probesForAcknowledgement
        sendBuffer.send(.isolation, to: other) {
            encode(into: &$0)
            if isCurrent, case .probe(_, _, let sample) = self, sample.needsAcknowledgement {
                $0.append(UInt8(1))
            }
        }
    }

    private func encode(into writer: inout ByteWriter) {
        switch self {
        case .probe(let plan, let tokens, let sample):
            writer.append(UInt8(1))
            writer.append(bigEndian: plan)
            Self.append(tokens, to: &writer)
            writer.append(bigEndian: sample.publisher)
            Self.append(sample.topics, to: &writer)
        case .confirm(let plan, let place, let tenant, let subscriber, let topics):
            writer.append(UInt8(5))
            writer.append(bigEndian: plan)
            writer.append(bigEndian: place)
            writer.append(text: tenant.text)
            writer.append(bigEndian: subscriber)
            Self.append(topics, to: &writer)
        case .keepsUp(let plan, let place):
            writer.append(UInt8(2))
            writer.append(bigEndian: plan)
            writer.append(bigEndian: place ?? UInt32.max)
        case .charge(let tokens, let hasBudget):
            writer.append(UInt8(3))
            Self.append(tokens, to: &writer)
            writer.append(flag: hasBudget)
        case .balance(let tenant, let subscriber, let balance):
            writer.append(UInt8(4))
            writer.append(text: tenant.text)
            writer.append(bigEndian: subscriber)
            for time in [balance.used, balance.remaining] {
                writer.append(bigEndian: UInt32(clamping: time.nanoseconds / 1_000_000))
            }
            writer.append(UInt8(balance.isIsolated ? 1 : 0))
        }
    }

    init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        switch try reader.readUInt8(bytes) {
        case 1:
            let plan = try reader.readUInt32(bytes)
            let tokens = try Self.tokens(bytes, &reader)
            let sample = try DelayedPlan.Sample(
                publisher: reader.readUInt64(bytes), topics: Self.tokens(bytes, &reader),
                needsAcknowledgement: !reader.isAtEnd)
            self = .probe(plan: plan, tokens: tokens, sample)
        case 2:
            let (plan, place) = try (reader.readUInt32(bytes), reader.readUInt32(bytes))
            self = .keepsUp(plan: plan, place: place == .max ? nil : place)
        case 3:
            self = try .charge(tokens: Self.tokens(bytes, &reader), hasBudget: reader.flag(bytes))
        case 4:
            let tenant = try reader.tenant(bytes)
            let subscriber = try reader.readUInt64(bytes)
            let used = Duration.milliseconds(try reader.readUInt32(bytes))
            let remaining = Duration.milliseconds(try reader.readUInt32(bytes))
            let balance = DelayBudgets.Balance(
                used: used, isIsolated: try reader.readUInt8(bytes) != 0, remaining: remaining)
            self = .balance(tenant, subscriber: subscriber, balance)
        case 5:
            self = try .confirm(
                plan: reader.readUInt32(bytes), place: reader.readUInt32(bytes),
                reader.tenant(bytes), subscriber: reader.readUInt64(bytes),
                topics: Self.tokens(bytes, &reader))
        default: throw ByteShortage()  // foreign enum: any byte from another node
        }
    }

    private static func append(_ tokens: [UInt64], to writer: inout ByteWriter) {
        writer.append(bigEndian: UInt16(tokens.count))
        for token in tokens { writer.append(bigEndian: token) }
    }

    private static func tokens(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> [UInt64] {
        var tokens: [UInt64] = []
        for _ in 0..<(try reader.readUInt16(bytes)) { tokens.append(try reader.readUInt64(bytes)) }
        return tokens
    }
}
