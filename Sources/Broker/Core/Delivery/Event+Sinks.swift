import MQTT
import Policy

extension Event {
    /// The cause if the event concerns the size of a sink's queue, which no tenant setting limits.
    func cause(inQueue clientID: [UInt8]) -> EventCause? {
        guard QueueRole(clientID).hasOwnLimits else { return nil }
        if kind == .queueNearlyFull {
            return EventCause(
                "the sink's queue has three quarters of its queueBytes or of its share of the disk")
        }
        guard kind == .overflowed else { return nil }
        return EventCause(
            "the sink's queue is full; see its queueBytes and whenFull", "limits.queuedBytes",
            "TotalPersistentSessionSpaceBytes")
    }
}

extension EventCause {
    static let sinkHoldsPublishers = EventCause(
        "the sink's queue is full, so its publishers wait; see its queueBytes and whenFull",
        "limits.queuedBytes", "TotalPersistentSessionSpaceBytes"
    ).named("SINK_HOLDS_PUBLISHERS")
}
