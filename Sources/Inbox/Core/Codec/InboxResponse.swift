import Base

/// The body of a result or of a query's response, which follows the status `ok`.
package protocol InboxResponse: WireRecord {}

extension InboxResponse {
    /// Returns nil unless the status is `ok` and the body is well formed.
    package static func decode(_ bytes: [UInt8]) -> Self? {
        InboxResult.decode(bytes) { Self(&$0) }
    }

    /// Appends the status and the body.
    func respond(into writer: inout ByteWriter) {
        writer.append(status: .ok)
        encode(into: &writer)
    }
}
