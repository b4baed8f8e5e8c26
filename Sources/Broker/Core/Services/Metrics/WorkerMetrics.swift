/// The metrics of one worker since its start. They are plain counters, confined to the worker's
/// loop and summed by Admin.
package struct WorkerMetrics: Sendable {
    package var connectionsAccepted: UInt64 = 0
    package var connectionsClosed: UInt64 = 0
    package var sessionsLive: UInt64 = 0
    /// The persistent sessions among `sessionsLive`.
    package var storedLive: UInt64 = 0
    package var packetsIn: UInt64 = 0
    package var packetsOut: UInt64 = 0
    package var badPackets: UInt64 = 0
    package var publishesIn: UInt64 = 0
    package var publishesOut: UInt64 = 0
    /// Message copies passed to the inboxes of persistent sessions, whether online or not.
    package var storedOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    /// Messages that had to wait in a transient session's queue.
    package var queued: UInt64 = 0
    /// Acknowledgements for unknown packet ids.
    package var strayAcknowledgements: UInt64 = 0
    /// Publishes that waited for a route query.
    package var parked: UInt64 = 0
    package var subscriptions: UInt64 = 0
    package var retainedSet: UInt64 = 0
    package var deliveriesSent: UInt64 = 0
    package var deliveriesReceived: UInt64 = 0
    /// Deliveries to a node whose process exited before acknowledging them, and QoS 0 messages that
    /// a leader pushed after its successor had taken over.
    package var deliveriesLost: UInt64 = 0
    /// QoS 0 publishes that were matched while the node's routes may have been out of date.
    package var publishesStale: UInt64 = 0
    /// Deliveries to a shared group member that had gone or had no room.
    package var deliveriesReturned: UInt64 = 0
    /// Messages that were delivered in slices, and the number of those slices.
    package var fanOutsSliced: UInt64 = 0
    package var fanOutSlices: UInt64 = 0
    /// How often a connection's input had to wait for the next turn.
    package var inputsYielded: UInt64 = 0
    /// Fan-out queues that were forced to finish immediately because too many bytes were queued.
    package var fanOutsRushed: UInt64 = 0

    package var damagedFrames: UInt64 = 0
    package var staleRoutes: UInt64 = 0
    package var insertsRefused: UInt64 = 0
    /// Publishes without a matching subscriber.
    package var unmatched: UInt64 = 0
    package var groupPushes: UInt64 = 0
    /// The replays of streams that are open, their messages and their gaps.
    package var streamReaders: UInt64 = 0
    package var streamMessages: UInt64 = 0
    package var streamGaps: UInt64 = 0
    /// Messages that were returned to their group because the member's connection ended.
    package var groupReturns: UInt64 = 0
    /// Routes whose removal was abandoned. They have no receiver and are removed when the node's
    /// epoch ends.
    package var routesLeftBehind: UInt64 = 0
    /// Commands whose outcome could not be determined. The connection was closed without a
    /// response.
    package var outcomesUnknown: UInt64 = 0
    /// CONNECTs that were rejected because the node had no capacity for more clients.
    package var connectsShed: UInt64 = 0
    /// Clients that were disconnected because memory was exhausted.
    package var clientsShed: UInt64 = 0
    /// Turns that took longer than the loop lag limit.
    package var lateTurns: UInt64 = 0
    /// The total length of the turns.
    package var busyNanoseconds: UInt64 = 0
    package var adminRequests: UInt64 = 0
    var latency = LatencyMetrics()

    package init() {}

    /// Message copies for sessions of all kinds. Used to measure the work done in a turn.
    var deliveriesCaused: UInt64 { publishesOut &+ storedOut }
    /// While input is handled, this grows only for messages that pass through no queue in a range.
    var directDeliveries: UInt64 { publishesOut &+ deliveriesSent }
}
