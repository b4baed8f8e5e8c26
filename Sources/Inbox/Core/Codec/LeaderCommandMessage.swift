import Base

/// A command that an inbox leader wants appended to its own log (`MessageKind.inboxCommand`). The
/// home worker proposes the command and retries until the range responds.
///
/// ```
///  version u8 | bucket u16 | command
/// ```
package struct LeaderCommandMessage: Equatable, Sendable {
    /// The bucket of the session or group, which is used to route the command.
    package var bucket: UInt16
    package var command: [UInt8]

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> LeaderCommandMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = LeaderCommandMessage(
            bucket: fields.u16(), command: [UInt8](fields.slice(fields.remaining)))
        return fields.isComplete ? message : nil
    }
}
