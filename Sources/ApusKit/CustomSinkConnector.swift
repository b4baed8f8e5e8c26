import Base
import EventLoops
import NodeServices
import Queues
import Sinks

/// Calls a `CustomConnector` from the thread of a partition, and waits for its task.
final class CustomSinkConnector: SinkConnector {
    private static let timeout = Duration.seconds(60)
    private static let waitSlice = Duration.milliseconds(100)

    private let custom: any CustomConnector
    private let sink: SinkDefinition
    private let options: [String: String]
    private let context: ConnectorContext
    private let wakeup = SystemWakeup()
    /// Set once the latest task has ended.
    private let result = Guarded<SendResult?>(SendResult(handled: 0))

    init(
        _ definition: ConnectorDefinition, _ context: ConnectorContext,
        among connectors: [String: any CustomConnector]
    ) throws(ConnectorFailure) {
        guard let sink = definition.sink, case .custom(let name, let options) = sink.destination
        else {
            throw ConnectorFailure(
                .configuration,
                "an embedded node has no \(definition.outline.kind) connector; add an `apus serve` "
                    + "node to the cluster")
        }
        guard let custom = connectors[name] else {
            throw ConnectorFailure(
                .configuration,
                "there is no connector '\(name)'; add it to Configuration.connectors")
        }
        (self.custom, self.sink, self.options, self.context) = (custom, sink, options, context)
    }

    func maintain() {}
    func close() {}

    func send(_ messages: ArraySlice<SinkMessage>) -> SendResult {
        let timedOut = SendResult(
            handled: 0,
            failure: ConnectorFailure(
                .temporary, "the connector has not returned in time", suspect: .size))
        // A task that ignores its cancellation must not be overtaken.
        guard result.withLock({ $0.take() }) != nil else { return timedOut }
        let batch = ConnectorBatch(
            sink: sink.name, partition: context.partition, options: options,
            deliveries: messages.map { ApusNode.Delivery($0, of: $0.tenant ?? sink.homeTenant) })
        let task = Task { [custom, result, wakeup] in
            let outcome = await CustomSinkConnector.call(custom, batch)
            result.withLock { $0 = outcome }
            wakeup.signal()
        }
        let deadline = EventLoop.clock + Self.timeout
        while EventLoop.clock < deadline, !context.cancellation.isCancelled {
            let seen = wakeup.count
            if let outcome = result.withLock({ $0 }) { return outcome }
            wakeup.wait(after: seen, until: EventLoop.clock + Self.waitSlice)
        }
        task.cancel()
        return timedOut
    }

    private static func call(_ custom: any CustomConnector, _ batch: ConnectorBatch) async
        -> SendResult
    {
        do {
            try await custom.send(batch)
            return SendResult(handled: batch.deliveries.count)
        } catch {
            let failure =
                switch error as? ConnectorError ?? .temporary("\(error)") {
                case .temporary(let text): ConnectorFailure(.temporary, text)
                case .configuration(let text): ConnectorFailure(.configuration, text)
                case .rejected(let text): ConnectorFailure(.message, text)
                }
            return SendResult(handled: 0, failure: failure)
        }
    }
}
