import Base
import KV
import Policy

/// What workers tell each other about delays under the `isolate` policy. Any of these may be lost:
/// the next review repeats it.
///
/// ```
///   1 probe     plan u32 | count u16 | token u64 ...
///   2 keepsUp   plan u32
///   3 charge    count u16 | token u64 ...
///   4 balance   tenant bytes16 | subscriber u64 | used ms u32 | remaining ms u32 | isolated u8
/// ```
enum IsolationMessage: Equatable {
    /// Asks whether a clean session with one of these filters keeps up.
    case probe(plan: UInt32, tokens: [UInt64])
    /// The response to a probe. There is none if no session keeps up.
    case keepsUp(plan: UInt32)
    /// The clean sessions with these filters that delay publishers have harmed another subscriber.
    case charge(tokens: [UInt64])
    /// To the first worker of each node, and from it to the node's other workers.
    case balance(TenantName, subscriber: UInt64, DelayBudgets.Balance)

    /// Sends nothing to another node while that could run a release that does not know the message.
    func send(from own: WorkerAddress, to other: WorkerAddress, _ sendBuffer: SendBuffer) {
        guard other.node == own.node || sendBuffer.versions.active >= .isolation else { return }
        sendBuffer.send(.isolation, to: other) { encode(into: &$0) }
    }

    private func encode(into writer: inout ByteWriter) {
        switch self {
        case .probe(let plan, let tokens):
            writer.append(UInt8(1))
            writer.append(bigEndian: plan)
            Self.append(tokens, to: &writer)
        case .keepsUp(let plan):
            writer.append(UInt8(2))
            writer.append(bigEndian: plan)
        case .charge(let tokens):
            writer.append(UInt8(3))
            Self.append(tokens, to: &writer)
        case .balance(let tenant, let subscriber, let balance):
            writer.append(UInt8(4))
            writer.append(lengthPrefixed16: Array(tenant.text.utf8))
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
            self = .probe(plan: plan, tokens: try Self.tokens(bytes, &reader))
        case 2: self = .keepsUp(plan: try reader.readUInt32(bytes))
        case 3: self = .charge(tokens: try Self.tokens(bytes, &reader))
        case 4:
            let name = try reader.takeLengthPrefixed16(bytes)
            guard let tenant = TenantName(bytes: bytes.extracting(name.range)) else {
                throw ByteShortage()
            }
            let subscriber = try reader.readUInt64(bytes)
            let used = Duration.milliseconds(try reader.readUInt32(bytes))
            let remaining = Duration.milliseconds(try reader.readUInt32(bytes))
            let balance = DelayBudgets.Balance(
                used: used, isIsolated: try reader.readUInt8(bytes) != 0, remaining: remaining)
            self = .balance(tenant, subscriber: subscriber, balance)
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
