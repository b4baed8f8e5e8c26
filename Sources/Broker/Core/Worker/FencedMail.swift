import Base
import KV

/// Decides what a worker does with a frame from a node's fenced epoch.
///
/// A fenced process may still run, and a broken link may hold its frames for any time. Meanwhile
/// the cluster publishes the wills of its clients, and those reconnect. Its messages would arrive
/// behind both. Ranges refuse its proposals, and this covers the messages that bypass the log.
enum FencedMail {
    case handled
    /// The sender gets no response. A publisher or an outbox therefore repeats the message.
    case ignored
    /// A QoS 0 message, which nobody repeats.
    case lost

    init(_ kind: MessageKind, _ body: RawSpan) {
        var reader = ByteReader(body)
        if kind == .delivery, let flags = try? reader.readUInt8(body) {
            self = DeliveryFlags(rawValue: flags).contains(.acknowledge) ? .ignored : .lost
        } else if kind == .inboxUnlogged, (try? MachineMessage(body, reader: &reader)) != nil {
            self = reader.isAtEnd ? .ignored : .lost
        } else {
            // A node that was cut off must not end a rebalance that the others have continued.
            self = kind == .rebalance || kind == .direct ? .ignored : .handled
        }
    }
}
