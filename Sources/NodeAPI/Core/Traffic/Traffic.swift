import Base
import Policy

/// What a connection or a tenant has sent to the broker ("in") and received from it ("out").
///
/// Bytes are those of all MQTT packets, without TLS and WebSocket framing. Every connection holds
/// one, so it must not grow. It is encoded as one u64 for each `Counter`.
package struct Traffic: Equatable, Sendable, BitwiseCopyable, WireRecord {
    /// One of the counters. Its name is that in the HTTP API, and its number travels between nodes.
    package enum Counter: UInt8, CaseIterable, Sendable, WireValue {
        case messagesIn, messagesOut, bytesIn, bytesOut
    }

    package var messagesOut: UInt64 = 0
    package var bytesOut: UInt64 = 0
    package var messagesIn: UInt64 = 0
    package var bytesIn: UInt64 = 0

    package init() {}

    package subscript(counter: Counter) -> UInt64 {
        get {
            switch counter {
            case .messagesIn: messagesIn
            case .messagesOut: messagesOut
            case .bytesIn: bytesIn
            case .bytesOut: bytesOut
            }
        }
        set {
            switch counter {
            case .messagesIn: messagesIn = newValue
            case .messagesOut: messagesOut = newValue
            case .bytesIn: bytesIn = newValue
            case .bytesOut: bytesOut = newValue
            }
        }
    }

    package mutating func add(_ other: Traffic) {
        messagesIn &+= other.messagesIn
        messagesOut &+= other.messagesOut
        bytesIn &+= other.bytesIn
        bytesOut &+= other.bytesOut
    }

    /// Each counter, changed by `transform`.
    package func map(_ transform: (Counter, UInt64) -> UInt64) -> Traffic {
        var result = Traffic()
        for counter in Counter.allCases { result[counter] = transform(counter, self[counter]) }
        return result
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        for counter in Counter.allCases { wire.field(&self[counter]) }
    }
}

extension MetricsSnapshot.Tenant {
    /// Its messages in are the routed publishes of clients and the API.
    package var traffic: Traffic {
        let pushes: [EventKind] = [.qos0Pushed, .qos1Pushed, .qos2Pushed]
        var traffic = Traffic()
        traffic.messagesIn = events[EventKind.disted.rawValue] ?? 0
        traffic.messagesOut = pushes.reduce(0) { $0 &+ (events[$1.rawValue] ?? 0) }
        traffic.bytesIn = bytesIn
        traffic.bytesOut = bytesOut
        return traffic
    }

    package var dropCount: UInt64 { drops.values.reduce(0, &+) }
}
