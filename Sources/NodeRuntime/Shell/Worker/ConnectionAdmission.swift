import Base
import Broker
import EventLoops
import Policy

/// One loop's per-connection state for enforcing listener limits: each connection's address, and
/// which connections exceeded the connect rate. Stores nothing unless a listener has per-address
/// limits.
struct ConnectionAdmission {
    /// By the index of the connection.
    private var addresses: [IPAddress?] = []
    private var tooFast: Set<ConnectionID> = []
    /// Connections that `identify` rejected. Their listener no longer counts them.
    private var uncounted: Set<ConnectionID> = []

    /// Counts a new connection. Returns the reason for rejecting it, or nil if it is admitted.
    mutating func enter(
        _ connection: ConnectionID, _ listener: WorkerShell.ListenerTraits, _ peer: IPAddress?,
        _ limits: NodeLimits, _ load: NodeLoad, now: Instant
    ) -> EventCause? {
        guard load.accept(limits) else {
            return limits.acceptedMax >= limits.descriptors - load.lentDescriptors
                ? EventCause("the node has no file descriptors left for clients; raise ulimit -n")
                : EventCause("the node has reached its connection limit", "limits.connections")
        }
        // The address behind a trusted proxy is counted by `identify`.
        let address = listener.upgrade?.trusts(peer) == true ? nil : peer
        guard let refusal = count(connection, listener, address, now) else { return nil }
        load.leave()
        return refusal
    }

    /// Counts a connection from a trusted proxy under its client's address. Returns the reason for
    /// rejecting that address, or nil if it is admitted.
    mutating func identify(
        _ connection: ConnectionID, _ listener: WorkerShell.ListenerTraits, as client: IPAddress?,
        now: Instant
    ) -> EventCause? {
        guard listener.gate.countsAddresses else { return nil }
        listener.gate.leave(nil)
        guard let refusal = count(connection, listener, client, now) else { return nil }
        uncounted.insert(connection)
        return refusal
    }

    private mutating func count(
        _ connection: ConnectionID, _ listener: WorkerShell.ListenerTraits, _ peer: IPAddress?,
        _ now: Instant
    ) -> EventCause? {
        switch listener.gate.enter(peer, now: now) {
        case .admitted: break
        case .tooFast: tooFast.insert(connection)
        case .listenerFull:
            return EventCause(
                "the listener has reached its connection limit",
                "listeners.NAME.connections=\(listener.limits.connections)")
        case .addressFull:
            return EventCause(
                "the address has reached its connection limit",
                "listeners.NAME.connectionsPerAddress=\(listener.limits.connectionsPerAddress)")
        }
        if listener.gate.countsAddresses, let peer {
            let index = Int(connection.index)
            addresses += repeatElement(nil, count: max(0, index + 1 - addresses.count))
            addresses[index] = peer
        }
        return nil
    }

    func isTooFast(_ connection: ConnectionID) -> Bool { tooFast.contains(connection) }

    mutating func leave(_ connection: ConnectionID, _ gate: ListenerGate, _ load: NodeLoad) {
        load.leave()
        let index = Int(connection.index)
        let address = index < addresses.count ? addresses[index].take() : nil
        if !uncounted.isEmpty, uncounted.remove(connection) != nil { return }
        gate.leave(address)
        if !tooFast.isEmpty { tooFast.remove(connection) }
    }
}
