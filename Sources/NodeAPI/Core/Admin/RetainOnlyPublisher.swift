/// The publisher of API messages that are retained without being delivered to current subscribers,
/// as `POST /retain` of BifroMQ's API requires.
package enum RetainOnlyPublisher {
    /// The publisher's client ID in the message's record.
    package static let clientID = Array("$api/retain".utf8)
}
