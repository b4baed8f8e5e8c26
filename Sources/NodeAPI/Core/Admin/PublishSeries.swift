import MQTT

/// Identifies the publishes of one API request. They are ordered among themselves, but do not wait
/// for other requests in progress, although all callers of a tenant have the same publisher name.
///
/// ```
///   ticket of `AdminGateway`:  bits 00 | series, 16 bits | number, 46 bits
/// ```
/// QoS 0 gets its response before its fan-out ends, so later requests must still follow it. A
/// request with QoS 0 is therefore `shared`, and every series waits behind the shared messages. Two
/// requests with the same series only wait for each other.
package struct PublishSeries: Equatable, Sendable {
    package let rawValue: UInt16

    /// The order of the publisher as a whole, as for an MQTT client.
    package static var shared: PublishSeries { PublishSeries(rawValue: 0) }
    private static var shift: UInt64 { 46 }

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package init(ticket: UInt64) {
        rawValue = UInt16(exactly: ticket >> Self.shift) ?? 0
    }

    /// `number` distinguishes the requests that are in progress together.
    package init(of requests: [NodeRequest], number: UInt64) {
        let isIndependent = requests.allSatisfy {
            guard case .publish(let publish) = $0 else { return false }
            return publish.message.qos != .atMostOnce
        }
        rawValue = isIndependent ? UInt16(number % UInt64(UInt16.max)) + 1 : 0
    }

    package func ticket(number: UInt64) -> UInt64 {
        UInt64(rawValue) << Self.shift | number & (1 << Self.shift - 1)
    }
}
