/// Speaks one protocol to one other system.
///
/// A connector is confined to one thread, which is never a loop. Its calls block, at most until
/// its timeout or until its context is cancelled. It connects when needed, also after a failure.
/// The caller decides when to retry.
package protocol Connector: AnyObject {
    /// Connects, or keeps the connection alive. Call it about once a second while idle.
    func maintain() throws(ConnectorFailure)
    func close()
    /// Nil unless the connector is a bridge.
    var bridge: BridgeState? { get }
}

extension Connector {
    package var bridge: BridgeState? { nil }
}

/// The state of a bridge's connection.
package struct BridgeState: Sendable {
    package var isConnected = false
    /// The connections so far, and those at which the remote broker had no session.
    package var connections = 0
    package var newSessions = 0
    package var isPersistent = false
    /// The local `stateTopic`.
    package var topic: [UInt8]?
    /// A refused subscription. The bridge works without it.
    package var refusal: ConnectorFailure?

    package init() {}
}

/// Writes the messages of one partition to a destination.
package protocol SinkConnector: Connector {
    /// Sends a prefix of a batch in order, and waits for the destination to confirm it.
    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult
    /// Returns what `send` would for one message, but the destination keeps nothing. Only a sink
    /// that `hasProgressMark` is asked.
    func dryRun(_ batch: ArraySlice<SinkMessage>) -> SendResult
}

extension SinkConnector {
    package func dryRun(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        SendResult(
            handled: 0, failure: ConnectorFailure(.configuration, "the destination has no dry run"))
    }
}

/// Reads messages from another system. What was not committed is received again after a failure.
package protocol SourceConnector: Connector {
    /// Becomes readable when there is input, once `receive` has returned an empty batch. Nil if
    /// only `receive` can wait for input.
    var descriptor: Int32? { get }
    func receive(waiting: Duration) throws(ConnectorFailure) -> SourceBatch
    /// Acknowledges everything that `receive` has returned.
    func commit() throws(ConnectorFailure)
    /// Call it before the first `receive` after a pause, in which an operator may have changed the
    /// position that the other system stores.
    func resume()
    /// Why a part of the input cannot be read, while `receive` returns the rest.
    var obstacle: ConnectorFailure? { get }
}

extension SourceConnector {
    package func resume() {}
    package var obstacle: ConnectorFailure? { nil }
}
