import Base

/// Encodes the heads of responses, one at a time, in a buffer of its own.
package struct ResponseEncoder: ~Copyable {
    /// Tells a client to send its body.
    package static let continueResponse = Array("HTTP/1.1 100 Continue\r\n\r\n".utf8)

    private var writer = ByteWriter()

    package init() {}

    /// The head so far. Valid until the next call of a method.
    package var bytes: UnsafeRawBufferPointer { writer.bytes }

    /// Replaces the previous head with the status line and `Date`.
    package mutating func begin(_ status: HTTPStatus, at time: WallTime) {
        writer.removeAll()
        writer.append(utf8: "HTTP/1.1 ")
        writer.append(decimal: UInt64(status.code))
        writer.append(0x20)
        writer.append(utf8: status.reasonPhrase)
        endLine()
        writer.append(utf8: "Date: ")
        writer.append(httpDate: time)
        endLine()
    }

    /// `name` must be a token. A control character in `value` becomes a space, so that a user's
    /// text cannot add a field.
    package mutating func add(_ name: String, _ value: String) {
        writer.append(utf8: name)
        writer.append(utf8: ": ")
        for byte in value.utf8 { writer.append(HeaderText.isValueByte(byte) ? byte : 0x20) }
        endLine()
    }

    /// Ends the head with an empty line.
    package mutating func finish() { endLine() }

    private mutating func endLine() { writer.append(bigEndian: 0x0D0A as UInt16) }
}
