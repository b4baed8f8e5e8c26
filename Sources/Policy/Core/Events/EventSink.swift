/// Receives events. The built-in sink writes the log.
///
/// Every event loop calls the sink at the end of each turn that had events. The sink must not
/// block: do file or socket I/O on a separate thread, behind a bounded queue.
public protocol EventSink: Sendable {
    /// The event kinds that this sink wants. The union over all sinks determines which events are
    /// built.
    var wanted: EventMask { get }
    func receive(_ records: [EventRecord])
}
