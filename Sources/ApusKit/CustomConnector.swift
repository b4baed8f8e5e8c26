/// Sends the messages of sinks to a destination of your own.
///
/// Register it in `ApusNode.Configuration.connectors`, and name it in a sink's definition:
/// `{"topics": ["orders/#"], "custom": {"name": "archive"}}`.
public protocol CustomConnector: Sendable {
    /// Returns when the destination has the whole batch. Apus then removes it from the queue.
    ///
    /// Each partition sends one batch at a time, in order. After an error, the batch is sent again,
    /// so a message may arrive more than once. The task is cancelled when the partition stops, or
    /// after a minute.
    /// - Throws: `ConnectorError` to choose what happens. Any other error is temporary.
    func send(_ batch: ConnectorBatch) async throws
}

/// The oldest unconfirmed messages of one partition of a sink.
public struct ConnectorBatch: Sendable {
    /// The name of the sink.
    public let sink: String
    public let partition: Int
    /// The definition's `custom.options`.
    public let options: [String: String]
    public let deliveries: [ApusNode.Delivery]
}

/// Why a `CustomConnector` could not send a batch. Operators see the text.
public enum ConnectorError: Error, Sendable {
    /// The batch is retried without a limit.
    case temporary(String)
    /// The same, but the sink's state is `blocked`, because somebody has to act.
    case configuration(String)
    /// The destination will never accept one of the messages. Apus halves the batch until it has
    /// found that message, and makes it a dead letter.
    case rejected(String)
}
