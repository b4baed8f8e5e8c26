import Base

/// The number and the size of the messages in a `HandOver`, or in one of its steps.
package struct HandOverBacklog: Equatable, Sendable, WireRecord {
    package private(set) var messages: UInt32 = 0
    package private(set) var bytes: UInt64 = 0

    package static var blank: Self { Self() }

    package var isEmpty: Bool { self == Self() }

    mutating func add(messages: UInt32, bytes: UInt64) {
        self.messages = UInt32(clamping: UInt64(self.messages) + UInt64(messages))
        self.bytes += bytes
    }

    /// A step may have messages of a session that ended before they were counted.
    mutating func subtract(_ step: Self) {
        messages -= min(messages, step.messages)
        bytes -= min(bytes, step.bytes)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&messages)
        wire.field(&bytes)
    }
}
