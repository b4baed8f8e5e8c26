/// The publisher of API messages that are retained without being delivered to current subscribers,
/// as `POST /retain` of BifroMQ's API requires.
package enum RetainOnlyPublisher {
    /// The publisher's client ID in the message's record.
    package static let clientID = Array("$api/retain".utf8)
    /// The same for a copy from another broker, which replaces only messages of this publisher.
    package static let copyClientID = Array("$api/copy".utf8)
}
