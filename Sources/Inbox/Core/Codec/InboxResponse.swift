import Base

/// The body of a result or of a query's response, which follows the status `ok`.
package protocol InboxResponse: WireRecord {}

extension InboxResponse {
    /// Returns nil unless the status is `ok` and the body is well formed.
    package static func decode(_ bytes: [UInt8]) -> Self? {
        InboxResult.decode(bytes) { Self(&$0) }
    }

    /// The status and the body.
    package var response: [UInt8] {
        Wire.encode { $0.put(InboxLimits.formatVersion, InboxStatus.ok.rawValue, self) }
    }

    /// Appends the status and the body.
    func respond(into writer: inout ByteWriter) {
        writer.append(status: .ok)
        encode(into: &writer)
    }
}
