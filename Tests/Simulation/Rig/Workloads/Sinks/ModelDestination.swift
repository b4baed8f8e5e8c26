import Sinks

/// The other system of a sink. It can be down, and it refuses the messages in `poison`.
final class ModelDestination {
    /// One partition's connection.
    final class Connection: SinkConnector {
        private static let latencyMillisecondsMax: UInt64 = 40
        /// As a bridge does, it blames a message after the destination has closed this often.
        private static let closesMax = 3

        private let destination: ModelDestination
        private let runtime: RigRuntime
        private var closes: [String: Int] = [:]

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
            }
            guard runtime.isAlive, destination.outageCount == 0 else {
                return SendResult(
                    handled: 0, failure: ConnectorFailure(.temporary, "the destination is down"))
            }
            for (offset, message) in batch.enumerated() {
                let payload = String(decoding: message.payload, as: UTF8.self)
                if destination.poison.contains(payload) { return refuse(payload, at: offset) }
                destination.arrivals.append(
                    (String(decoding: message.topic, as: UTF8.self), payload))
            }
            return SendResult(handled: batch.count)
        }

        private func refuse(_ payload: String, at offset: Int) -> SendResult {
            closes[payload, default: 0] += 1
            if destination.refusesByClosing, closes[payload, default: 0] < Self.closesMax {
                return SendResult(
                    handled: offset,
                    failure: ConnectorFailure(.temporary, "the connection was closed"))
            }
            return SendResult(
                handled: offset + 1, rejections: [.init(offset: offset, reason: "poison", .refused)]
            )
        }
    }

    var refusesByClosing = false
    /// The outages that are in progress.
    var outageCount = 0
    var poison: Set<String> = []
    /// What it has accepted since the workload last looked.
    var arrivals: [(topic: String, payload: String)] = []
}
