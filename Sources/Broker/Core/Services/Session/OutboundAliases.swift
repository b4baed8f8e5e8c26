import Base

/// Constant bytes used to encode topic aliases.
package enum AliasConstants {
    /// An encoded empty topic: two zero length bytes that are never freed.
    package nonisolated(unsafe) static let emptyTopic: UnsafeRawPointer = {
        let position = UnsafeMutableRawPointer.allocate(byteCount: 2, alignment: 2)
        position.storeBytes(of: 0, as: UInt16.self)
        return UnsafeRawPointer(position)
    }()
}

/// The topic aliases that the broker assigns for a client that allows them [MQTT-3.1.2-26].
///
/// The first topics that are long enough to benefit keep their aliases until the connection closes.
/// A client with more topics than aliases loses little, and no topic is ever resent to reassign an
/// alias. Bounded by the client's maximum and `countMax`.
package struct OutboundAliases {
    /// The maximum number of aliases assigned for one client.
    package static let countMax = 64

    /// The alias to send for a topic.
    package struct Choice {
        /// 0: no alias.
        package var number: UInt16
        /// Whether the client already knows the alias, so that the topic is omitted.
        package var isKnown: Bool
        /// Whether this packet introduces the alias to the client.
        package var isNew: Bool { number != 0 && !isKnown }
        package static let none = Choice(number: 0, isKnown: false)
    }

    private let maximum: Int
    private var topics: [(hash: UInt64, bytes: [UInt8])] = []

    package init(clientMaximum: UInt16) { maximum = min(Int(clientMaximum), Self.countMax) }

    /// Returns nil unless the client knows an alias for the topic.
    func known(_ topic: UnsafeRawBufferPointer, _ hash: TableHash) -> Choice? {
        known(topic, hash: hash.hash(topic))
    }

    private func known(_ topic: UnsafeRawBufferPointer, hash: UInt64) -> Choice? {
        topics.firstIndex { $0.hash == hash && $0.bytes.elementsEqual(topic) }
            .map { Choice(number: UInt16($0 + 1), isKnown: true) }
    }

    package mutating func choose(_ topic: UnsafeRawBufferPointer, _ hash: TableHash) -> Choice {
        let value = hash.hash(topic)
        if let known = known(topic, hash: value) { return known }
        // An alias costs three bytes in every packet.
        guard topics.count < maximum, topic.count > 3 else { return .none }
        topics.append((value, [UInt8](topic)))
        return Choice(number: UInt16(topics.count), isKnown: false)
    }

    func topic(of number: UInt16) -> [UInt8]? { topics.dropFirst(Int(number) - 1).first?.bytes }

    /// Removes the most recently assigned alias, because its packet was not sent.
    package mutating func removeNewest() { topics.removeLast() }
}
