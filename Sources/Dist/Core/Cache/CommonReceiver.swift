import Base
import MQTT

/// A stored queue that subscribes in every tenant, and so has no route in `dist`. It is in a plan
/// with the incarnation 0.
package struct CommonReceiver: Equatable, Sendable {
    let clientID: [UInt8]
    let filters: [[UInt8]]
    let maximumQoS: QoS

    package init(clientID: [UInt8], filters: [[UInt8]], maximumQoS: QoS) {
        self.clientID = clientID
        self.filters = filters
        self.maximumQoS = maximumQoS
    }

    func matches(_ topic: UnsafeRawBufferPointer) -> Bool {
        filters.contains { $0.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) } }
    }
}

extension PlanDraft {
    mutating func add(_ receiver: CommonReceiver) {
        // It is listed once. With a filter ID of its own, a plan of one filter would need sorting.
        stored.append(
            Stored(
                clientID: receiver.clientID, filterID: stored.first?.filterID ?? 0, incarnation: 0,
                options: receiver.maximumQoS.rawValue, subscriptionID: 0))
    }
}
