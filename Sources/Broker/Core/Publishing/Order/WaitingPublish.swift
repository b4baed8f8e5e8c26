import Base
import Dist
import Policy

/// A publish in a `PublishLine`.
///
/// ```
///   retained:  commit ──> route lease ──> route query ──> routed ──> first in line ──> fan-out
///   others:               route lease ──> route query ──> routed ──> first in line ──> fan-out
/// ```
/// A publish takes the steps that it needs whatever its place is, so the commits and queries of a
/// line overlap. Only the fan-out waits for the earlier publishes.
final class WaitingPublish {
    enum State {
        /// It waits for its commit or its routes, or is being fanned out.
        case busy
        /// It holds a reference to its plan. The plan is current while `RouteResolver.changes`
        /// equals `changes`.
        case routed(RoutePlan, changes: UInt64)
        /// It looks its routes up when it is first in line.
        case unrouted
        /// Nothing is left to do.
        case finished
    }

    /// The publish holds one reference.
    let record: SharedBlock
    let origin: PublishOrigin
    let tenant: TenantSlot
    let isRetained: Bool
    private let series: UInt16
    let line: PublishLine
    var state = State.busy
    /// For a retained message: its place among those of its topic.
    var place = RetainedOrder.Place()
    /// While it is being committed: its size, if the quotas on retained messages have room for it.
    var coveredBytes: Int?

    init(_ message: inout Message, _ origin: PublishOrigin, in line: PublishLine) {
        record = message.record()
        record.retain()
        self.origin = origin
        tenant = message.tenant
        isRetained = message.retain
        series = message.series
        self.line = line
    }

    deinit { record.release() }

    /// The result holds its own reference to the record.
    func message() -> Message {
        var message = Message(record: record.bytes, tenant: tenant, block: record)
        message.series = series
        return message
    }
}
