/// The tickets of requests from sinks and sources, which `AdminGateway` never uses.
///
/// ```
///   bits 01 | channel, 30 bits | number, 32 bits
/// ```
/// Number 0 is the connection token under which the channel attaches to a queue. No session has
/// that token, and the queue's entries arrive as responses to it.
package enum ConnectorTicket {
    package static let channelMask: UInt32 = 1 << 30 - 1
    /// The publishes of one batch have numbers that differ only in these bits.
    package static let batchMask: UInt32 = 1_023

    package static func make(channel: UInt32, number: UInt32) -> UInt64 {
        1 << 62 | UInt64(channel & channelMask) << 32 | UInt64(number)
    }

    @inline(__always)
    package static func matches(_ ticket: UInt64) -> Bool { ticket >> 62 == 1 }

    package static func channel(of ticket: UInt64) -> UInt32 { UInt32(ticket >> 32) & channelMask }

    package static func batch(of ticket: UInt64) -> UInt32 {
        UInt32(truncatingIfNeeded: ticket) & ~batchMask
    }
}
