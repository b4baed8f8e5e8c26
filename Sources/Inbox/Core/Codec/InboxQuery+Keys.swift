import Base

extension InboxQuery {
    /// The routing key of the client ID that an encoded claim is about, or nil for any other query.
    /// The balancer uses it to split a range to which many clients connect.
    package static func claimedKey(_ query: RawSpan) -> [UInt8]? {
        guard case .claim(let claim) = query.withUnsafeBytes({ decode($0) }) else { return nil }
        return InboxKeys.routingKey(claim.session)
    }
}
