import Base
import Policy
import Sinks

/// The other system of a sink. It can be down, and it refuses the messages in `poison`.
final class ModelDestination {
    /// One copy of a message.
    struct Arrival {
        let topic: String
        let payload: String
        let tenant: TenantName?
        var id: String?
        var partition: Int?
    }

    /// One partition's connection.
    final class Connection: SinkConnector {
        private static let latencyMillisecondsMax: UInt64 = 40

        private let destination: ModelDestination
        private let runtime: RigRuntime
        /// As in a bridge, the message after a close goes alone, and gets its verdict in one call.
        private var sendsAlone = false

        init(_ destination: ModelDestination, _ runtime: RigRuntime) {
            self.destination = destination
            self.runtime = runtime
        }

        func maintain() {}
        func close() {}

        func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
            defer {
                runtime.wait(
                    for: .milliseconds(runtime.randomNumber() % Self.latencyMillisecondsMax))
                while runtime.isAlive, runtime.now < destination.stalledUntil {
                    runtime.wait(for: .milliseconds(Self.latencyMillisecondsMax))
                }
            }
            guard runtime.isAlive, destination.outageCount == 0 else {
                return SendResult(
                    handled: 0, failure: ConnectorFailure(.temporary, "the destination is down"))
            }
            let batch = batch.prefix(sendsAlone ? 1 : .max)
            sendsAlone = false
            for (offset, message) in batch.enumerated() {
                let text = message.payload.prefix { $0 != RigClient.paddingByte }
                let payload = String(decoding: text, as: UTF8.self)
                if destination.poison.contains(payload) {
                    return refuse(at: offset, of: batch.count)
                }
                destination.arrivals.append(
                    Arrival(
                        topic: String(decoding: message.topic, as: UTF8.self), payload: payload,
                        tenant: message.tenant, id: "\(message.id)", partition: message.id.partition
                    ))
            }
            return SendResult(handled: batch.count)
        }

        private func refuse(at offset: Int, of count: Int) -> SendResult {
            sendsAlone = destination.refusesByClosing
            if destination.refusesByClosing, count > 1 {
                return SendResult(
                    handled: offset,
                    failure: ConnectorFailure(.message, "the connection was closed"))
            }
            return SendResult(
                handled: offset + 1, rejections: [.init(offset: offset, reason: "poison", .refused)]
            )
        }
    }

    var refusesByClosing = false
    /// The outages that are in progress.
    var outageCount = 0
    /// Until then, it takes batches and withholds its answers.
    var stalledUntil = Instant.zero
    var poison: Set<String> = []
    /// What it has accepted since the workload last looked.
    var arrivals: [Arrival] = []
}
