/// The form of the Response Topics that `POST /request` generates: `replies/apus-TOKEN`.
///
/// Such a topic is relative to the mount point of the client that receives it. A mounted client
/// therefore replies below its own prefix, and the request waits there too.
package enum GeneratedReplyTopic {
    /// Matches every generated topic.
    package static let filter = Array("replies/+".utf8)
    private static let start = Array("replies/apus-".utf8)

    /// `token` must have no slash and no wildcard.
    package static func topic(token: [UInt8]) -> [UInt8] { start + token }

    static func matches(_ topic: [UInt8]) -> Bool {
        topic.starts(with: start) && !topic[start.count...].contains(UInt8(ascii: "/"))
    }
}
