import Base
import KV

/// What the balancer sees and has decided, as known to the worker that handled the request.
package struct AdminBalancerStatus: Equatable, Sendable {
    /// The latest report of one loop of the cluster.
    package struct Loop: Equatable, Sendable {
        package var address: WorkerAddress
        /// The share of the time that the loop spent working, in thousandths.
        package var utilization: Int
        package var rangesLed: Int
        /// The operations per second of the ranges that the loop leads.
        package var load: Int

        package init(address: WorkerAddress, utilization: Int, rangesLed: Int, load: Int) {
            self.address = address
            self.utilization = utilization
            self.rangesLed = rangesLed
            self.load = load
        }
    }

    package var isPaused: Bool
    /// Sorted by node and loop.
    package var loops: [Loop]
    /// Oldest first.
    package var decisions: [BalancerDecision]

    package init(isPaused: Bool, loops: [Loop], decisions: [BalancerDecision]) {
        self.isPaused = isPaused
        self.loops = loops
        self.decisions = decisions
    }
}

extension AdminBalancerStatus {
    func encode(into writer: inout ByteWriter) {
        writer.append(flag: isPaused)
        writer.append(list: loops) { writer, loop in
            writer.append(address: loop.address)
            for amount in [loop.utilization, loop.rangesLed, loop.load] {
                writer.append(amount: amount)
            }
        }
        writer.append(list: decisions) { Self.encode($1, into: &$0) }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        isPaused = try reader.flag(bytes)
        loops = try reader.list(bytes) { reader throws(ByteShortage) in
            Loop(
                address: try reader.readWorkerAddress(bytes),
                utilization: try reader.amount(bytes), rangesLed: try reader.amount(bytes),
                load: try reader.amount(bytes))
        }
        decisions = try reader.list(bytes, of: Self.decision)
    }

    private static func encode(_ decision: BalancerDecision, into writer: inout ByteWriter) {
        writer.append(decision.action.rawValue)
        writer.append(bigEndian: decision.time.milliseconds)
        writer.append(rangeID: decision.range)
        writer.append(address: decision.source)
        writer.append(text: decision.reason)
        writer.append(optional: decision.target) { $0.append(address: $1) }
        writer.append(text: decision.outcome)
        for amount in [
            decision.load, decision.bytes, decision.keys, decision.sourceAmount,
            decision.targetAmount,
        ] {
            writer.append(amount: amount)
        }
    }

    private static func decision(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> BalancerDecision {
        let action: BalancerDecision.Action = try reader.code(bytes)
        var decision = BalancerDecision(
            time: WallTime(milliseconds: try reader.readUInt64(bytes)), action: action,
            range: try reader.readRangeID(bytes), source: try reader.readWorkerAddress(bytes),
            reason: try reader.text(bytes))
        decision.target = try reader.flag(bytes) ? try reader.readWorkerAddress(bytes) : nil
        decision.outcome = try reader.text(bytes)
        decision.load = try reader.amount(bytes)
        decision.bytes = try reader.amount(bytes)
        decision.keys = try reader.amount(bytes)
        decision.sourceAmount = try reader.amount(bytes)
        decision.targetAmount = try reader.amount(bytes)
        return decision
    }
}
