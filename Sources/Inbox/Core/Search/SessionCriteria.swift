import Base

/// The conditions that a persistent session must meet to appear in a search. All of them apply.
///
/// ```
///   flags u8 (1 exact ID, 2 user, 4 online, 8 offline, 16 node, 32 lists subscriptions)
///   | client ID s16 | user s16 | node u64 | selector (kind 0: none)
/// ```
package struct SessionCriteria: Equatable, Sendable, WireRecord {
    /// A prefix of the client ID, or the whole ID if `isExactID`.
    package var clientID: [UInt8] = []
    package var isExactID = false
    package var user: [UInt8]?
    package var isOnline: Bool?
    /// The node to which the client is connected.
    package var node: NodeID?
    /// The session must have at least one of the selected subscriptions.
    package var selector: SubscriptionSelector?
    /// Whether the response includes the selected subscriptions.
    package var listsSubscriptions = false

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        let flags = wire.flags()
        wire.flag(&isExactID, flags[1])
        wire.flag(&listsSubscriptions, flags[32])
        let wantsOnline = wire.has(flags[4], if: isOnline == true)
        let wantsOffline = wire.has(flags[8], if: isOnline == false)
        isOnline = wantsOnline || wantsOffline ? wantsOnline : nil
        wire.bytes16(&clientID)
        var name = user ?? []
        wire.bytes16(&name)
        user = wire.has(flags[2], if: user != nil) ? name : nil
        wire.field(&node, flags[16], filler: NodeID(0))
        var (kind, text) = selector?.fields ?? (0, [])
        wire.field(&kind)
        wire.bytes16(&text)
        selector = SubscriptionSelector(kind: kind, text: text)
    }
}
