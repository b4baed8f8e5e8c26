import Broker

/// Lets the connections of a service use descriptors that are meant for MQTT clients. Together they
/// then leave `DescriptorBudget.reserve` alone. Safe to use from any thread.
package struct DescriptorLoan: Sendable {
    /// One in this many of the clients' descriptors is never lent, so that clients can connect.
    private static let keptShare = 8

    private let limits: NodeLimitStore
    private let load: NodeLoad

    package init(_ options: NodeOptions) {
        limits = options.limits
        load = options.load
    }

    /// The most descriptors that may be lent now, including those that are.
    package var room: Int {
        let descriptors = limits.current.descriptors
        return descriptors - descriptors / Self.keptShare - load.connections
    }

    package func setCount(_ count: Int) { load.setLentDescriptors(count) }

    /// Records further descriptors, which the service returns soon after `room` has shrunk.
    package func setRecallableCount(_ count: Int) { load.setRecallableDescriptors(count) }
}
