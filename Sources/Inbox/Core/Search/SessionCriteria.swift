import Base

/// The conditions that a persistent session must meet to appear in a search. All of them apply.
///
/// ```
///   flags u8 (1 exact ID, 2 user, 4 online, 8 offline, 16 node, 32 lists subscriptions)
///   | client ID s16 | user s16 | node u64 | selector (kind 0: none)
/// ```
package struct SessionCriteria: Equatable, Sendable {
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

    func encode(into writer: inout ByteWriter) {
        let flags = [
            isExactID, user != nil, isOnline == true, isOnline == false, node != nil,
            listsSubscriptions,
        ]
        writer.append(flags.reversed().reduce(UInt8(0)) { $0 << 1 | ($1 ? 1 : 0) })
        writer.append(lengthPrefixed16: clientID)
        writer.append(lengthPrefixed16: user ?? [])
        writer.append(bigEndian: node?.rawValue ?? 0)
        writer.append(selector?.fields.kind ?? 0)
        writer.append(lengthPrefixed16: selector?.fields.text ?? [])
    }

    init(_ fields: inout FieldReader) {
        let flags = fields.u8()
        clientID = fields.bytes16()
        let (name, number) = (fields.bytes16(), fields.u64())
        isExactID = flags & 1 != 0
        if flags & 2 != 0 { user = name }
        if flags & 12 != 0 { isOnline = flags & 4 != 0 }
        if flags & 16 != 0 { node = NodeID(number) }
        listsSubscriptions = flags & 32 != 0
        selector = SubscriptionSelector(kind: fields.u8(), text: fields.bytes16())
    }
}
