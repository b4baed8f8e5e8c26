import Sinks

/// Both directions of a bridge. They share one `RemoteSession`, so the remote broker knows which
/// messages not to send back.
final class TwoWayBridge: SinkConnector, SourceConnector {
    private let sink: MQTTSink
    private let source: MQTTSource

    init(_ sink: MQTTSink, _ source: MQTTSource) {
        self.sink = sink
        self.source = source
    }

    var descriptor: Int32? { source.descriptor }

    var bridge: BridgeState? { source.bridge }

    func maintain() throws(ConnectorFailure) { try sink.maintain() }
    func close() { sink.close() }
    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult { sink.send(batch) }
    func commit() { source.commit() }

    func receive(waiting: Duration) throws(ConnectorFailure) -> SourceBatch {
        try source.receive(waiting: waiting)
    }
}
