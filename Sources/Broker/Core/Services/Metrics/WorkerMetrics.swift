import NodeAPI

/// The metrics of one worker since its start. They are plain counters, confined to the worker's
/// loop and summed by Admin.
package struct WorkerMetrics: Sendable {
    /// The counters that the node exports, with room for every `MetricID`. The fields below are the
    /// others.
    private var exported = InlineArray<256, UInt64>(repeating: 0)
    /// Message copies passed to the inboxes of persistent sessions, whether online or not.
    package var storedOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    /// Deliveries to a shared group member that had gone or had no room.
    package var deliveriesReturned: UInt64 = 0
    /// Messages that were delivered in slices, and the number of those slices.
    package var fanOutsSliced: UInt64 = 0
    package var fanOutSlices: UInt64 = 0
    /// How often a connection's input had to wait for the next turn.
    package var inputsYielded: UInt64 = 0
    /// Fan-out queues that were forced to finish immediately because too many bytes were queued.
    package var fanOutsRushed: UInt64 = 0
    /// Messages that were returned to their group because the member's connection ended.
    package var groupReturns: UInt64 = 0
    /// The total length of the turns.
    package var busyNanoseconds: UInt64 = 0
    var latency = LatencyMetrics()

    package init() {}

    /// The index is the case's tag, because `rawValue` would be a call into another module.
    package subscript(metric: MetricID) -> UInt64 {
        @inline(__always) get { exported[Int(unsafeBitCast(metric, to: UInt8.self))] }
        @inline(__always) set { exported[Int(unsafeBitCast(metric, to: UInt8.self))] = newValue }
    }

    /// Reads a counter in place. For the subscript, the compiler copies all counters if the value
    /// is kept across a call.
    @inline(__always)
    mutating func load(_ metric: MetricID) -> UInt64 {
        let offset = Int(unsafeBitCast(metric, to: UInt8.self)) &* MemoryLayout<UInt64>.stride
        return withUnsafeMutableBytes(of: &exported) {
            $0.load(fromByteOffset: offset, as: UInt64.self)
        }
    }

    /// Message copies for sessions of all kinds. Used to measure the work done in a turn.
    var deliveriesCaused: UInt64 { mutating get { load(.publishesOut) &+ storedOut } }
    /// While input is handled, this grows only for messages that pass through no queue in a range.
    var unqueuedDeliveries: UInt64 { mutating get { load(.publishesOut) &+ load(.deliveriesSent) } }
}
